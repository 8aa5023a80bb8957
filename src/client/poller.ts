// Helpers for polling nodes without letting a slow one delay the rest: each key has at most one request in flight,
// and its last response is used until a new one arrives.

import { sleep } from '../lib/sys/sleep.ts';

interface PollTarget<T> {
  last: T;
  /** When the last response arrived, by the monotonic clock. */
  answeredMs: number;
  /** The request in progress. */
  pending: Promise<void> | undefined;
}

export interface PollRequest<T> {
  readonly key: string;
  /** The result that counts until the first response arrives. */
  readonly initial: T;
  send(): Promise<T>;
}

export interface PollOptions {
  /** The longest wait for responses. A slower request continues, and its response counts once it arrives. */
  readonly waitMs: number;
  /** A response that arrived at or after this time, by the monotonic clock, is not requested again. */
  readonly sinceMs: number;
}

/** Repeats requests, at most one at a time for each key, and keeps the last response to each. The base of both watchers. */
export class Poller<T> {
  readonly #targets = new Map<string, PollTarget<T>>();

  /** Sends the requests that are due, and waits until all are answered or `waitMs` has passed. */
  async poll(requests: readonly PollRequest<T>[], { waitMs, sinceMs }: PollOptions): Promise<void> {
    if (requests.length === 0) return;
    const responses = requests.map((request) => this.#sendIfDue(request, sinceMs));
    const waiting = new AbortController();
    const timeout = sleep(waitMs, waiting.signal);
    try {
      await Promise.race([Promise.all(responses), timeout]);
    } finally {
      waiting.abort();
    }
  }

  getLast(key: string): T | undefined {
    return this.#targets.get(key)?.last;
  }

  listLast(): readonly T[] {
    return [...this.#targets.values()].map(({ last }) => last);
  }

  /** Lists the last responses. `isLate` marks those whose next request is still unanswered. */
  listWithLateness(): readonly (T & { readonly isLate: boolean })[] {
    return [...this.#targets.values()].map(({ last, pending }) => ({
      ...last,
      isLate: pending !== undefined,
    }));
  }

  /** Forgets the responses for all other keys. */
  retain(keys: readonly string[]): void {
    for (const key of this.#targets.keys()) if (!keys.includes(key)) this.#targets.delete(key);
  }

  async #sendIfDue({ key, initial, send }: PollRequest<T>, sinceMs: number): Promise<void> {
    const target = this.#targets.get(key) ?? {
      last: initial,
      answeredMs: Number.NEGATIVE_INFINITY,
      pending: undefined,
    };
    this.#targets.set(key, target);
    if (target.answeredMs >= sinceMs) return;
    target.pending ??= send()
      .then((response) => {
        target.last = response;
        target.answeredMs = performance.now();
      })
      .finally(() => {
        target.pending = undefined;
      });
    await target.pending;
  }
}
