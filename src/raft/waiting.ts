// Helpers for requests that wait: deadlines, polling, and a table of promises that time out.

import { linkSignals, onAbort } from '../lib/abort.ts';
import { RaftError, toRaftError } from '../lib/errors.ts';
import type { Reader } from '../lib/fair-queue.ts';
import { readTimeoutMs } from '../lib/number-option.ts';
import { sleepOnClock } from '../lib/time.ts';
import { deriveTimeouts, type Timing } from './model/timing.ts';
import type { Clock } from './ports.ts';
import { type RequestOptions, SENDER } from './service.ts';

export interface WaitLimits {
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

/** Runs `request` with a signal that aborts at the deadline, or when the client cancels. */
export async function withDeadline<T>(
  clock: Clock,
  { timeoutMs, signal }: WaitLimits,
  request: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const deadline = new AbortController();
  const stopTimer = clock.after(timeoutMs, () => deadline.abort());
  const unlink = linkSignals(deadline, signal);
  try {
    return await request(deadline.signal);
  } finally {
    unlink();
    stopTimer();
  }
}

const POLL_INTERVAL_MS = 50;

/** Polls until `isDone` returns true or `timeoutMs` has passed. A timeout is not an error. */
export async function pollUntil(clock: Clock, isDone: () => boolean, timeoutMs: number): Promise<void> {
  const deadlineMs = clock.nowMs() + timeoutMs;
  while (!isDone() && clock.nowMs() < deadlineMs) await sleepOnClock(clock, POLL_INTERVAL_MS);
}

export function toWaitLimits({ timeoutMs, signal }: RequestOptions | WaitLimits, timing: Timing): WaitLimits {
  return { timeoutMs: readTimeoutMs('timeoutMs', timeoutMs) ?? deriveTimeouts(timing).requestMs, signal };
}

/** Returns a function that gives each step of a request the time that is left. */
export function startDeadline(
  options: RequestOptions,
  { clock, core }: { readonly clock: Clock; readonly core: { readonly options: Timing } },
): () => WaitLimits {
  const { timeoutMs, signal } = toWaitLimits(options, core.options);
  const deadlineMs = clock.nowMs() + timeoutMs;
  return () => ({ timeoutMs: Math.max(1, Math.ceil(deadlineMs - clock.nowMs())), signal });
}

/** Call this when a read arrives. The node's own program gets no deadline, because it still takes a late answer. */
export function toReader({ [SENDER]: sender, signal }: RequestOptions, clock: Clock): Reader {
  const deadlineMs = sender?.timeoutMs === undefined ? undefined : clock.nowMs() + sender.timeoutMs;
  return { client: sender?.client, socket: sender?.socket, batch: sender?.batch, deadlineMs, signal };
}

/** How often to check for requests that have timed out. A timer for each request would cost more. */
const SWEEP_INTERVAL_MS = 50;

interface Waiter<T> {
  readonly startedAtMs: number;
  readonly timeoutMs: number;
  /** Whether the caller can safely repeat the request after an unknown outcome. */
  readonly isRetryable: boolean;
  readonly createError: (timeoutPhrase: string) => RaftError;
  readonly resolve: (value: T) => void;
  readonly reject: (error: RaftError) => void;
  readonly removeAbortListener: (() => void) | undefined;
}

/** A table of pending promises, by id, with timeouts and cancellation. Each promise is settled once. */
export class Waiters<T> {
  readonly #clock: Clock;
  readonly #waiters = new Map<number, Waiter<T>>();
  #nextId = 1;
  #isSweepScheduled = false;
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#waiters.size;
  }

  /**
   * Calls `submit` with a new id and waits until that id is resolved or rejected. On a timeout or cancellation,
   * rejects with the error from `createError`, which receives a phrase such as "within 5000 ms". If the table is
   * stopped or the signal has already aborted, rejects with `stopping` and does not call `submit`.
   */
  wait(
    { timeoutMs, signal }: WaitLimits,
    createError: (timeoutPhrase: string) => RaftError,
    submit: (id: number) => void,
    isRetryable = false,
  ): Promise<T> {
    if (this.#isStopped || signal?.aborted === true) {
      const message = 'The request was cancelled, or the node stopped, before anything was done.';
      return Promise.reject(new RaftError('stopping', message));
    }
    const id = this.#nextId++;
    return new Promise<T>((resolve, reject) => {
      const removeAbortListener =
        signal && onAbort(signal, () => this.reject(id, createError('before it was cancelled')));
      this.#waiters.set(id, {
        startedAtMs: this.#clock.nowMs(),
        timeoutMs,
        isRetryable,
        createError,
        resolve,
        reject,
        removeAbortListener,
      });
      if (!this.#isSweepScheduled) this.#scheduleSweep();
      submit(id);
    });
  }

  /** Like `wait`, for work that several requests share, and that goes on if one of them gives up. */
  waitFor(work: Promise<T>, limits: WaitLimits, createError: (timeoutPhrase: string) => RaftError): Promise<T> {
    let id = 0;
    work.then(
      (value) => this.resolve(id, value),
      (error: unknown) => this.reject(id, toRaftError(error)),
    );
    return this.wait(limits, createError, (assignedId) => {
      id = assignedId;
    });
  }

  has(id: number): boolean {
    return this.#waiters.has(id);
  }

  getStartedAtMs(id: number): number | undefined {
    return this.#waiters.get(id)?.startedAtMs;
  }

  resolve(id: number, value: T): void {
    this.#remove(id)?.resolve(value);
  }

  reject(id: number, error: RaftError): void {
    this.#remove(id)?.reject(error);
  }

  rejectAll(error: RaftError, which: 'all' | 'retryable' = 'all'): void {
    for (const [id, { isRetryable }] of [...this.#waiters]) if (which === 'all' || isRetryable) this.reject(id, error);
  }

  #remove(id: number): Waiter<T> | undefined {
    const waiter = this.#waiters.get(id);
    this.#waiters.delete(id);
    waiter?.removeAbortListener?.();
    return waiter;
  }

  #scheduleSweep(): void {
    this.#isSweepScheduled = this.#waiters.size > 0;
    if (!this.#isSweepScheduled) return;
    this.#clock.after(SWEEP_INTERVAL_MS, () => {
      const nowMs = this.#clock.nowMs();
      for (const [id, { startedAtMs, timeoutMs, createError }] of [...this.#waiters])
        if (nowMs - startedAtMs >= timeoutMs) this.reject(id, createError(`within ${timeoutMs} ms`));
      this.#scheduleSweep();
    });
  }

  /** Rejects all pending waits with `error`. Later calls of `wait` are rejected too. */
  stop(error: RaftError): void {
    this.#isStopped = true;
    this.rejectAll(error);
  }
}
