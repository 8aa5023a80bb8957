// Polls nodes without letting a slow node delay the rest. Each target, identified by a key, has at most one request in
// flight. Callers see a target's last response until a new response arrives.

import { sleep } from '../lib/sys/sleep.ts';

interface PollTarget<T> {
  lastResponse: T;
  /** When the last response arrived, by the monotonic clock. */
  respondedAtMs: number;
  pendingRequest: Promise<void> | undefined;
}

export interface PollRequest<T> {
  /** Identifies the target, such as a node's URL, from one poll to the next. */
  readonly key: string;
  /** The value to use until the first response arrives. */
  readonly initial: T;
  send(): Promise<T>;
}

export interface PollOptions {
  /** The longest wait for responses. A slower request continues, and its response is stored once it arrives. */
  readonly waitMs: number;
  /** A target gets no new request if it has responded at or after this time (`performance.now()`). */
  readonly freshSinceMs: number;
}

export class Poller<T> {
  readonly #targets = new Map<string, PollTarget<T>>();

  /** Sends the requests whose last response is stale, and waits until all have responded or `waitMs` has passed. */
  async poll(requests: readonly PollRequest<T>[], { waitMs, freshSinceMs }: PollOptions): Promise<void> {
    if (requests.length === 0) return;
    const responses = requests.map((request) => this.#sendIfStale(request, freshSinceMs));
    const timeoutController = new AbortController();
    const timeout = sleep(waitMs, timeoutController.signal);
    try {
      await Promise.race([Promise.all(responses), timeout]);
    } finally {
      timeoutController.abort();
    }
  }

  getLastResponse(key: string): T | undefined {
    return this.#targets.get(key)?.lastResponse;
  }

  listLastResponses(): readonly T[] {
    return [...this.#targets.values()].map(({ lastResponse }) => lastResponse);
  }

  /** Lists the last responses. `isLate` marks those for which a newer request is still pending. */
  listWithLateFlag(): readonly (T & { readonly isLate: boolean })[] {
    return [...this.#targets.values()].map(({ lastResponse, pendingRequest }) => ({
      ...lastResponse,
      isLate: pendingRequest !== undefined,
    }));
  }

  /** Forgets the responses for all other keys. */
  retainOnly(keys: readonly string[]): void {
    for (const key of this.#targets.keys()) if (!keys.includes(key)) this.#targets.delete(key);
  }

  async #sendIfStale({ key, initial, send }: PollRequest<T>, freshSinceMs: number): Promise<void> {
    const target = this.#targets.getOrInsert(key, {
      lastResponse: initial,
      respondedAtMs: Number.NEGATIVE_INFINITY,
      pendingRequest: undefined,
    });
    if (target.respondedAtMs >= freshSinceMs) return;
    target.pendingRequest ??= send()
      .then((response) => {
        target.lastResponse = response;
        target.respondedAtMs = performance.now();
      })
      .finally(() => {
        target.pendingRequest = undefined;
      });
    await target.pendingRequest;
  }
}
