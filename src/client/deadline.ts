import { assertNever } from '../lib/assert.ts';
import { RaftError } from '../lib/errors.ts';
import type { AttemptOutcome } from './response-outcome.ts';

/** Node's timers count whole milliseconds, so they may fire this much early. */
const TIMER_TOLERANCE_MS = 2;

/** How many nodes were asked for their status, and how many responded. */
export interface ResponseCounts {
  readonly answered: number;
  readonly asked: number;
  /** How many of the nodes are learners. Absent if there are none, or if that is unknown. */
  readonly learners?: number;
  /** Set if a node and this client rejected each other's credentials. That node may be the leader. */
  readonly refused?: RaftError;
}

/** The time limit of one client call. Also records how many nodes responded, for the timeout error. */
export class Deadline {
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  readonly #expiresAtMs: number;
  #bestCounts: ResponseCounts | undefined;

  constructor(timeoutMs: number, signal: AbortSignal | undefined) {
    this.timeoutMs = timeoutMs;
    this.signal = signal;
    this.#expiresAtMs = performance.now() + timeoutMs;
  }

  /** Returns the time left, but at least 1 ms, because some timers treat 0 as no limit. */
  getRemainingMs(): number {
    return Math.max(1, this.#expiresAtMs - performance.now());
  }

  recordResponseCounts(counts: ResponseCounts): void {
    if (this.#bestCounts === undefined || counts.answered >= this.#bestCounts.answered)
      this.#bestCounts = counts;
  }

  /** The counts from the status poll with the most responses. The last poll may have had too little time to get any. */
  get turnout(): ResponseCounts | undefined {
    return this.#bestCounts;
  }

  /** Whether it is too late to send anything. */
  get isExpired(): boolean {
    return this.#expiresAtMs - performance.now() < TIMER_TOLERANCE_MS;
  }

  /** Whether the caller cancelled the call. */
  get isCancelled(): boolean {
    return this.signal?.aborted === true;
  }

  /** Waits for `ms`, or until the call is cancelled. `registerWake` receives a function that ends the wait early. */
  async sleep(ms: number, registerWake: (wake: () => void) => void = () => {}): Promise<void> {
    await new Promise<void>((resolve) => {
      const timer = setTimeout(finish, ms);
      const { signal } = this;
      function finish(): void {
        clearTimeout(timer);
        signal?.removeEventListener('abort', finish);
        resolve();
      }
      registerWake(finish);
      if (signal?.aborted === true) finish();
      else signal?.addEventListener('abort', finish, { once: true });
    });
  }
}

export type CallKind = 'command' | 'change' | 'transfer' | 'upgrade' | 'read' | 'stale read' | 'leader';

/**
 * Creates the error for a call that timed out. It states how many nodes responded, how many are needed, and that
 * nothing was changed. `lastError` is the reason for the last retry.
 */
export function createDeadlineError(
  call: CallKind,
  deadline: Pick<Deadline, 'timeoutMs' | 'turnout'>,
  lastError: RaftError | undefined,
): RaftError {
  if (lastError?.code === 'too-many' || lastError?.code === 'session-expired') return lastError;
  const { timeoutMs, turnout } = deadline;
  const isStaleRead = call === 'stale read';
  const refused = turnout?.refused;
  const quorum = turnout === undefined ? 0 : Math.floor((turnout.asked - (turnout.learners ?? 0)) / 2) + 1;
  const facts = [
    `${isStaleRead ? 'No node answered' : 'No leader'} within ${timeoutMs / 1000} s`,
    ...(turnout === undefined ? [] : [`${turnout.answered} of ${turnout.asked} nodes answered`]),
  ].join(': ');
  const isMajorityMissing = !isStaleRead && turnout !== undefined && turnout.answered < quorum;
  return new RaftError(
    isStaleRead ? 'unreachable' : 'no-leader',
    `${facts}${isMajorityMissing ? `, ${quorum} are needed` : ''}.${refused === undefined ? '' : ` ${refused.message}`}${describeNoEffect(call)}`,
    {
      suggestions: ['raft status   # shows which nodes are down'],
      cause: lastError,
    },
  );
}

/** Creates the error for a call that was cancelled between two attempts. */
export function createCancelledCallError(call: CallKind): RaftError {
  return new RaftError('stopping', `The request was cancelled.${describeNoEffect(call)}`);
}

function describeNoEffect(call: CallKind): string {
  switch (call) {
    case 'command':
      return ' Nothing was written.';
    case 'change':
    case 'transfer':
    case 'upgrade':
      return ' Nothing was changed.';
    case 'read':
    case 'stale read':
    case 'leader':
      return '';
    default:
      return assertNever(call, 'call');
  }
}

/** Pauses between attempts. The last one repeats. */
const RETRY_BACKOFF_MS: readonly number[] = [20, 50, 100, 200];

/**
 * Repeats `attempt` until it succeeds or the deadline passes. `attempt` returns undefined if no server knows a
 * leader.
 */
export async function retryUntilDone<T>(
  call: CallKind,
  deadline: Deadline,
  attempt: () => Promise<AttemptOutcome<T> | undefined>,
): Promise<T> {
  let lastError: RaftError | undefined;
  for (let round = 0; ; round++) {
    const outcome = await attempt();
    if (outcome?.type === 'done') return outcome.value;
    lastError = outcome?.error ?? lastError;
    const pauseMs = RETRY_BACKOFF_MS[Math.min(round, RETRY_BACKOFF_MS.length - 1)] ?? 0;
    if (deadline.getRemainingMs() <= pauseMs) throw createDeadlineError(call, deadline, lastError);
    await deadline.sleep(pauseMs);
    if (deadline.isCancelled) throw createCancelledCallError(call);
  }
}
