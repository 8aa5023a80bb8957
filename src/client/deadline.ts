import { assertNever } from '../lib/assert.ts';
import { RaftError } from '../lib/errors.ts';

/** Node's timers count whole milliseconds, so they may fire this much early. */
const TIMER_ERROR_MS = 2;

/** How many nodes were asked, and how many answered. */
export interface Turnout {
  readonly answered: number;
  readonly asked: number;
  /** How many of them have no vote; 0 if that is not known. */
  readonly learners?: number;
  /** Why a node did not accept this client, or the other way round. It may be the leader. */
  readonly refused?: RaftError;
}

/** The time limit of a call, and the best turnout so far. */
export class Deadline {
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  readonly #endMs: number;
  #turnout: Turnout | undefined;

  constructor(timeoutMs: number, signal: AbortSignal | undefined) {
    this.timeoutMs = timeoutMs;
    this.signal = signal;
    this.#endMs = performance.now() + timeoutMs;
  }

  /** Milliseconds left, at least 1, because some timers treat 0 as no limit. */
  leftMs(): number {
    return Math.max(1, this.#endMs - performance.now());
  }

  noteTurnout(turnout: Turnout): void {
    if (this.#turnout === undefined || turnout.answered >= this.#turnout.answered) this.#turnout = turnout;
  }

  /** The best turnout so far: the last survey may have had too little time for any answer. */
  get turnout(): Turnout | undefined {
    return this.#turnout;
  }

  /** Whether it is too late to send anything. */
  get isOver(): boolean {
    return this.#endMs - performance.now() < TIMER_ERROR_MS;
  }

  /** Whether the caller cancelled the call. */
  get isCancelled(): boolean {
    return this.signal?.aborted === true;
  }

  /**
   * Waits for `ms`. Ends early if the caller cancels the call, or when the function that `wakeable` receives is called.
   */
  async pause(ms: number, wakeable: (wake: () => void) => void = () => {}): Promise<void> {
    await new Promise<void>((resolve) => {
      const timer = setTimeout(finish, ms);
      const { signal } = this;
      function finish(): void {
        clearTimeout(timer);
        signal?.removeEventListener('abort', finish);
        resolve();
      }
      wakeable(finish);
      if (signal?.aborted === true) finish();
      else signal?.addEventListener('abort', finish, { once: true });
    });
  }
}

export type Call = 'command' | 'change' | 'transfer' | 'upgrade' | 'read' | 'stale read' | 'leader';

/**
 * The error for a call whose time is up: how many nodes answered, how many are needed, and that nothing was changed.
 * `last` is the reason for the last retry.
 */
export function giveUpError(
  call: Call,
  deadline: Pick<Deadline, 'timeoutMs' | 'turnout'>,
  last: RaftError | undefined,
): RaftError {
  if (last?.code === 'too-many' || last?.code === 'session-expired') return last;
  const { timeoutMs, turnout } = deadline;
  const isStaleRead = call === 'stale read';
  const refused = turnout?.refused;
  const needed = turnout === undefined ? 0 : Math.floor((turnout.asked - (turnout.learners ?? 0)) / 2) + 1;
  const facts = [
    `${isStaleRead ? 'No node answered' : 'No leader'} within ${timeoutMs / 1000} s`,
    ...(turnout === undefined ? [] : [`${turnout.answered} of ${turnout.asked} nodes answered`]),
  ].join(': ');
  const isMajorityMissing = !isStaleRead && turnout !== undefined && turnout.answered < needed;
  return new RaftError(
    isStaleRead ? 'unreachable' : 'no-leader',
    `${facts}${isMajorityMissing ? `, ${needed} are needed` : ''}.${refused === undefined ? '' : ` ${refused.message}`}${consequence(call)}`,
    {
      suggestions: ['raft status   # shows which nodes are down'],
      cause: last,
    },
  );
}

/** The error for a call that was cancelled between two attempts. */
export function cancelled(call: Call): RaftError {
  return new RaftError('stopping', `The request was cancelled.${consequence(call)}`);
}

function consequence(call: Call): string {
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
