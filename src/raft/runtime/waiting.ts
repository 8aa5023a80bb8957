import { RaftError } from '../../lib/errors.ts';
import { REQUEST_TIMEOUT_MS } from '../../lib/limits.ts';
import { sleepOnClock } from '../../lib/time.ts';
import type { Clock } from '../ports.ts';
import type { RequestOptions } from '../service.ts';

/** How long a request may wait, and a signal that cancels it. */
export interface WaitLimits {
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

/** Aborts a request at its deadline, or when the client cancels it. */
export async function withDeadline<T>(
  clock: Clock,
  { timeoutMs, signal }: WaitLimits,
  request: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const deadline = new AbortController();
  const stopTimer = clock.after(timeoutMs, () => deadline.abort());
  try {
    return await request(signal === undefined ? deadline.signal : AbortSignal.any([deadline.signal, signal]));
  } finally {
    stopTimer();
  }
}

const POLL_MS = 50;

/** Waits for a condition, but not longer than this. */
export async function pollUntil(clock: Clock, isMet: () => boolean, timeoutMs: number): Promise<void> {
  const endMs = clock.nowMs() + timeoutMs;
  while (!isMet() && clock.nowMs() < endMs) await sleepOnClock(clock, POLL_MS);
}

/** The limits of a client's request, by default `timeoutMs`. */
export function waitLimitsOf(options: RequestOptions, timeoutMs: number = REQUEST_TIMEOUT_MS): WaitLimits {
  return { timeoutMs: options.timeoutMs ?? timeoutMs, signal: options.signal };
}

/** How often to look for requests that timed out, in milliseconds. One timer for each request would cost more. */
const SWEEP_INTERVAL_MS = 50;

interface Waiter<T> {
  readonly sinceMs: number;
  readonly timeoutMs: number;
  readonly giveUp: (why: string) => RaftError;
  readonly resolve: (value: T) => void;
  readonly reject: (error: RaftError) => void;
  /** Stops listening to the signal of the request, if it has one. */
  readonly release: (() => void) | undefined;
}

/** Promises that wait for a decision, by id. Each is settled once. */
export class Waiters<T> {
  readonly #clock: Clock;
  readonly #waiters = new Map<number, Waiter<T>>();
  #nextId = 1;
  #isSweeping = false;
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#waiters.size;
  }

  /**
   * Calls `begin` with a new id and waits until that id is resolved or rejected. On a timeout or a cancellation, it
   * rejects with the error from `giveUp`. Errors: `stopping`, if `begin` was not called.
   */
  wait(
    { timeoutMs, signal }: WaitLimits,
    giveUp: (why: string) => RaftError,
    begin: (id: number) => void,
  ): Promise<T> {
    if (this.#isStopped || signal?.aborted === true) {
      const message = 'The request was cancelled, or the node stopped, before anything was done.';
      return Promise.reject(new RaftError('stopping', message));
    }
    const id = this.#nextId++;
    return new Promise<T>((resolve, reject) => {
      const release = signal === undefined ? undefined : this.#cancelWith(signal, id, giveUp);
      this.#waiters.set(id, { sinceMs: this.#clock.nowMs(), timeoutMs, giveUp, resolve, reject, release });
      if (!this.#isSweeping) this.#sweepLater();
      begin(id);
    });
  }

  /** When this id began to wait; undefined if it is settled. */
  sinceMs(id: number): number | undefined {
    return this.#waiters.get(id)?.sinceMs;
  }

  resolve(id: number, value: T): void {
    this.#take(id)?.resolve(value);
  }

  reject(id: number, error: RaftError): void {
    this.#take(id)?.reject(error);
  }

  #take(id: number): Waiter<T> | undefined {
    const waiter = this.#waiters.get(id);
    this.#waiters.delete(id);
    waiter?.release?.();
    return waiter;
  }

  #cancelWith(signal: AbortSignal, id: number, giveUp: Waiter<T>['giveUp']): () => void {
    const cancel = (): void => this.reject(id, giveUp('before it was cancelled'));
    signal.addEventListener('abort', cancel);
    return () => signal.removeEventListener('abort', cancel);
  }

  #sweepLater(): void {
    this.#isSweeping = this.#waiters.size > 0;
    if (!this.#isSweeping) return;
    this.#clock.after(SWEEP_INTERVAL_MS, () => {
      const nowMs = this.#clock.nowMs();
      for (const [id, { sinceMs, timeoutMs, giveUp }] of [...this.#waiters])
        if (nowMs - sinceMs >= timeoutMs) this.reject(id, giveUp(`within ${timeoutMs} ms`));
      this.#sweepLater();
    });
  }

  /** Rejects everything that waits with this error, and refuses later calls of `wait`. */
  stop(error: RaftError): void {
    this.#isStopped = true;
    for (const id of [...this.#waiters.keys()]) this.reject(id, error);
  }
}
