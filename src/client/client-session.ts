// Client sessions, which make retries safe (Raft dissertation §6.3). Each command carries a session id and a sequence
// number, so the cluster applies it once and answers a retry with the stored response.

import { randomBytes } from 'node:crypto';
import { assert } from '../lib/assert.ts';
import { createApplyError, RaftError, toRaftError } from '../lib/errors.ts';
import { SESSION_COMMANDS_MAX } from '../lib/limits.ts';
import { parseSessionId, type SessionId } from '../raft/model/brands.ts';
import type { SessionPlace } from '../raft/model/session-command.ts';
import { createCancelledCallError, type Deadline } from './deadline.ts';
import type { AttemptOutcome, CommandOutcome } from './transport/response-outcome.ts';

const SESSION_ID_BYTES = 16;

/** Consecutive sequence numbers, reserved from the first attempt until the responses are no longer needed. */
export interface SequenceReservation {
  /**
   * Returns the session id and sequence number of the first command, with the session's current `acknowledgedBelow`:
   * the cluster may drop the responses below that number. Only `acknowledgedBelow` changes between attempts.
   */
  getPlace(): SessionPlace;
  /** Marks the responses as received or no longer wanted, so that the cluster may drop them. */
  release(): void;
}

/**
 * Assigns a sequence number to each command, and tracks which responses the cluster may drop. Commands may run in
 * parallel, up to the number of responses that the cluster stores per session.
 */
export class ClientSession {
  /** The name of a scoped caller. For any other caller, the same id means another session. */
  readonly owner: string | undefined;
  readonly #id: SessionId = generateSessionId();
  readonly #openedAtIndex: number;
  /** The first sequence number of each unreleased reservation, in ascending order. */
  readonly #pendingSequences = new Set<number>();
  /** Callbacks that wake the callers waiting in `reserve`, oldest first. */
  readonly #waiters = new Set<() => void>();
  #nextSequence = 1;

  /** `openedAtIndex` is the highest applied index that a node has reported. The session's commands get higher ones. */
  constructor(openedAtIndex: number, owner?: string) {
    this.owner = owner;
    this.#openedAtIndex = openedAtIndex;
  }

  /**
   * Reserves the next `count` sequence numbers, waiting until the cluster has room to store their responses. `count`
   * is at most `SESSION_COMMANDS_MAX`. Errors: `too-many`.
   */
  async reserve(deadline: Deadline, count = 1): Promise<SequenceReservation> {
    try {
      while (this.#nextSequence + count - this.#getLowestPendingSequence() > SESSION_COMMANDS_MAX) {
        if (deadline.isCancelled) throw createCancelledCallError('command');
        if (deadline.isExpired) throw createTooManyCommandsError();
        await this.#waitForRelease(deadline);
      }
    } finally {
      // There may be room for another caller, even if this one gave up.
      this.#wakeNextWaiter();
    }
    return this.#allocate(count);
  }

  #allocate(count: number): SequenceReservation {
    const sequence = this.#nextSequence;
    this.#nextSequence += count;
    this.#pendingSequences.add(sequence);
    return {
      getPlace: () => ({
        session: this.#id,
        sequence,
        acknowledgedBelow: this.#getLowestPendingSequence(),
        openedAt: this.#openedAtIndex,
      }),
      release: () => {
        this.#pendingSequences.delete(sequence);
        this.#wakeNextWaiter();
      },
    };
  }

  #getLowestPendingSequence(): number {
    // A set iterates in insertion order, so its first element is the lowest.
    for (const sequence of this.#pendingSequences) return sequence;
    return this.#nextSequence;
  }

  /** Waits until a reservation is released, the deadline passes or the call is cancelled. */
  async #waitForRelease(deadline: Deadline): Promise<void> {
    let wake = (): void => {};
    try {
      await deadline.sleep(deadline.getRemainingMs(), (resume) => {
        wake = resume;
        this.#waiters.add(wake);
      });
    } finally {
      this.#waiters.delete(wake);
    }
  }

  #wakeNextWaiter(): void {
    for (const wake of this.#waiters) {
      this.#waiters.delete(wake);
      wake();
      return;
    }
  }
}

function generateSessionId(): SessionId {
  const id = parseSessionId(randomBytes(SESSION_ID_BYTES).toString('hex'));
  assert(id !== undefined, 'The random bytes are not a session id');
  return id;
}

function createTooManyCommandsError(): RaftError {
  return new RaftError('too-many', 'This client has too many commands in progress. This one was not sent.', {
    suggestions: ['Retry later, and send fewer commands at a time.'],
  });
}

/** Tracks the attempts to send a command or batch. All use the same sequence numbers, so at most one applies. */
export class CommandAttempts {
  readonly #firstAttemptTimeoutMs: number;
  #session: ClientSession | undefined;
  #reservation: SequenceReservation | undefined;
  #attemptCount = 0;
  /** The error of the first attempt whose outcome is unknown: it may have been applied, or may be applied later. */
  #uncertainAttemptError: RaftError | undefined;

  constructor(firstAttemptTimeoutMs: number) {
    this.#firstAttemptTimeoutMs = firstAttemptTimeoutMs;
  }

  /** Whether an earlier attempt may have been applied. If so, further retries may still reveal the outcome. */
  get mayHaveBeenApplied(): boolean {
    return this.#uncertainAttemptError !== undefined;
  }

  /** Reserves sequence numbers for `count` commands. Later calls return the same reservation. */
  async reserveSequences(session: ClientSession, deadline: Deadline, count: number): Promise<SequenceReservation> {
    if (this.#reservation !== undefined) return this.#reservation;
    this.#session = session;
    this.#reservation = await session.reserve(deadline, count);
    return this.#reservation;
  }

  /** The session in which the sequence numbers are reserved; undefined without a reservation. */
  get session(): ClientSession | undefined {
    return this.#reservation === undefined ? undefined : this.#session;
  }

  /** Gives up a reservation that `owner` cannot use. Throws if another session could apply the command again. */
  leaveForeignSession(owner: string | undefined): void {
    if (this.session === undefined || this.session.owner === owner) return;
    if (this.mayHaveBeenApplied) {
      const reason = "The command was not retried, because the client's identity has changed.";
      throw new RaftError('outcome-unknown', reason, { suggestions: [reason] });
    }
    this.release();
  }

  /** Counts a new attempt and returns its timeout, which doubles each time so that a slow response can arrive. */
  startAttempt(deadline: Deadline): number {
    return Math.min(deadline.getRemainingMs(), this.#firstAttemptTimeoutMs * 2 ** this.#attemptCount++);
  }

  /**
   * Records the outcome of an attempt, and returns whether the command is done or must be retried. Throws if a retry
   * would not help. Calls `discardSession` if the session has expired.
   */
  recordOutcome<T>(outcome: CommandOutcome<T>, discardSession: (session: ClientSession) => void): AttemptOutcome<T> {
    switch (outcome.type) {
      case 'done':
      case 'again':
        return outcome;
      // `doubtful`: this attempt may have been applied, or may be applied later.
      case 'doubtful':
        this.#uncertainAttemptError ??= outcome.error;
        return { type: 'again', error: outcome.error };
      case 'expired':
        // The cluster has dropped the session. Retry in a new one only if no attempt can have been applied, because a
        // new session cannot detect the duplicate.
        if (this.mayHaveBeenApplied) throw outcome.error;
        if (this.#session !== undefined) discardSession(this.#session);
        this.release();
        return { type: 'again', error: outcome.error };
    }
  }

  /** Returns the error for the caller: `outcome-unknown` if an earlier attempt may have been applied. */
  toCallerError(error: unknown): unknown {
    const lastError = toRaftError(error);
    if (lastError.code === 'machine-error') return createApplyError(lastError);
    if (this.#uncertainAttemptError === undefined || lastError.code === 'session-expired') return error;
    const suggestions = [...new Set([...this.#uncertainAttemptError.suggestions, ...lastError.suggestions])];
    return new RaftError('outcome-unknown', this.#uncertainAttemptError.message, { suggestions, cause: error });
  }

  release(): void {
    this.#reservation?.release();
    this.#reservation = undefined;
  }
}
