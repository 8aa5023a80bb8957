import { randomBytes } from 'node:crypto';
import { assert } from '../lib/assert.ts';
import { createApplyError, RaftError, toRaftError } from '../lib/errors.ts';
import { SESSION_COMMANDS_MAX } from '../lib/limits.ts';
import { parseSessionId, type SessionId } from '../raft/model/brands.ts';
import type { SessionPlace } from '../raft/model/session-command.ts';
import { cancelled, type Deadline } from './deadline.ts';
import type { CommandOutcome, Outcome } from './response-outcome.ts';

const SESSION_ID_BYTES = 16;

/**
 * Successive sequence numbers of a session, for one command or more. They keep them from their first try until the client
 * no longer needs the responses.
 */
export interface SequenceNumbers {
  /** The place of the first command. It is the same in every try, except for `acknowledgedBelow`. */
  place(): SessionPlace;
  /** The client has the responses, or no longer wants them. */
  release(): void;
}

/**
 * One session of a client (dissertation 6.3). It gives each command a sequence number, and tells the cluster which
 * responses it can drop. Commands may run in parallel, as long as the cluster keeps all their responses.
 */
export class ClientSession {
  readonly #id: SessionId = newSessionId();
  readonly #openedAt: number;
  /** Sequences of commands in progress, the lowest first. */
  readonly #open = new Set<number>();
  /** Callers that wait for a sequence, the first first. */
  readonly #waiting = new Set<() => void>();
  #next = 1;

  /** `openedAt` is the highest applied index that a node has reported. */
  constructor(openedAt: number) {
    this.#openedAt = openedAt;
  }

  /**
   * Takes the next `count` sequences, as soon as the cluster would keep their responses. `count` is at most
   * `SESSION_COMMANDS_MAX`. Errors: `too-many`.
   */
  async reserve(deadline: Deadline, count = 1): Promise<SequenceNumbers> {
    try {
      while (this.#next + count - this.#lowest() > SESSION_COMMANDS_MAX) {
        if (deadline.isCancelled) throw cancelled('command');
        if (deadline.isOver) throw tooMany();
        await this.#someEnd(deadline);
      }
    } finally {
      // There may be room for another caller, even if this one gave up.
      this.#wakeNext();
    }
    return this.#take(count);
  }

  #take(count: number): SequenceNumbers {
    const sequence = this.#next;
    this.#next += count;
    this.#open.add(sequence);
    return {
      place: () => ({
        session: this.#id,
        sequence,
        acknowledgedBelow: this.#lowest(),
        openedAt: this.#openedAt,
      }),
      release: () => {
        this.#open.delete(sequence);
        this.#wakeNext();
      },
    };
  }

  #lowest(): number {
    for (const sequence of this.#open) return sequence;
    return this.#next;
  }

  /** Resolves when a command has ended or time is up. */
  async #someEnd(deadline: Deadline): Promise<void> {
    let wake = (): void => {};
    try {
      await deadline.pause(deadline.leftMs(), (end) => {
        wake = end;
        this.#waiting.add(wake);
      });
    } finally {
      this.#waiting.delete(wake);
    }
  }

  #wakeNext(): void {
    for (const wake of this.#waiting) {
      this.#waiting.delete(wake);
      wake();
      return;
    }
  }
}

function newSessionId(): SessionId {
  const id = parseSessionId(randomBytes(SESSION_ID_BYTES).toString('hex'));
  assert(id !== undefined, 'The random bytes are not a session id');
  return id;
}

function tooMany(): RaftError {
  return new RaftError('too-many', 'This client has too many commands in progress. This one was not sent.', {
    suggestions: ['Retry it later, and send fewer at a time.'],
  });
}

/**
 * The tries of one command, or of several that are sent together. They share sequence numbers in the client's session, so
 * that each command is applied once.
 */
export class SentCommand {
  readonly #firstTimeoutMs: number;
  #session: ClientSession | undefined;
  #numbers: SequenceNumbers | undefined;
  #count = 0;
  /** Why an earlier try may have been applied, or may be applied later. */
  #doubt: RaftError | undefined;

  /** `firstTimeoutMs` is the timeout of the first try, in milliseconds. */
  constructor(firstTimeoutMs: number) {
    this.#firstTimeoutMs = firstTimeoutMs;
  }

  /** Whether an earlier try may have been applied. Then it is worth trying again as long as there is time. */
  get isInDoubt(): boolean {
    return this.#doubt !== undefined;
  }

  /** The sequence numbers of `count` commands in the session. The first call reserves them. */
  async numbersIn(session: ClientSession, deadline: Deadline, count: number): Promise<SequenceNumbers> {
    if (this.#numbers !== undefined) return this.#numbers;
    this.#session = session;
    this.#numbers = await session.reserve(deadline, count);
    return this.#numbers;
  }

  /** The session that has sequence numbers for this command, if any. */
  get session(): ClientSession | undefined {
    return this.#numbers === undefined ? undefined : this.#session;
  }

  /**
   * The timeout of the next try, in milliseconds. It doubles each time, so that even slow answers arrive eventually.
   */
  nextTimeoutMs(deadline: Deadline): number {
    return Math.min(deadline.leftMs(), this.#firstTimeoutMs * 2 ** this.#count++);
  }

  /** Throws if another try would not help. Calls `forget` if the session has expired. */
  judge<T>(outcome: CommandOutcome<T>, forget: (session: ClientSession) => void): Outcome<T> {
    switch (outcome.type) {
      case 'done':
      case 'again':
        return outcome;
      case 'doubtful':
        this.#doubt ??= outcome.error;
        return { type: 'again', error: outcome.error };
      case 'expired':
        // A new session cannot tell whether this command was applied.
        if (this.isInDoubt) throw outcome.error;
        if (this.#session !== undefined) forget(this.#session);
        this.end();
        return { type: 'again', error: outcome.error };
    }
  }

  /** The error for the caller. Whatever the last try returned, an earlier one may have been applied. */
  failure(error: unknown): unknown {
    const last = toRaftError(error);
    if (last.code === 'machine-error') return createApplyError(last);
    if (this.#doubt === undefined || last.code === 'session-expired') return error;
    const suggestions = [...new Set([...this.#doubt.suggestions, ...last.suggestions])];
    return new RaftError('outcome-unknown', this.#doubt.message, { suggestions, cause: error });
  }

  end(): void {
    this.#numbers?.release();
    this.#numbers = undefined;
  }
}
