import type { ClientRateLimitInfo, Store as LimitStore, Options } from 'express-rate-limit';
import type { Store } from 'raft-toolkit';

/** A store for express-rate-limit. Give each limiter its own instance, with its own prefix. */
export class RaftRateLimitStore implements LimitStore {
  readonly #store: Store;
  /** Public, because express-rate-limit reads it to tell two limiters from one that counts a request twice. */
  readonly prefix: string;
  #windowMs = 60_000;

  constructor(store: Store, prefix = 'limits/') {
    this.#store = store;
    this.prefix = prefix;
  }
  init({ windowMs }: Options) {
    this.#windowMs = windowMs;
  }
  async get(key: string) {
    const item = await this.#store.getItem(this.prefix + key);
    return item && toInfo(Number(item.value), item.expiresAtMs);
  }
  async increment(key: string) {
    const { count, expiresAtMs } = await this.#store.incrementItem(this.prefix + key, 1, { ttlMs: this.#windowMs });
    return toInfo(count, expiresAtMs);
  }
  /**
   * After the window, the counter is gone. `min` then refuses the refund, which would create a counter of -1.
   * A refund does not name its window, so one that is under way as the next window begins can count toward that one.
   */
  async decrement(key: string) {
    await this.#store.increment(this.prefix + key, -1, { min: 0 });
  }
  async resetKey(key: string) {
    await this.#store.delete(this.prefix + key);
  }
}

function toInfo(totalHits: number, expiresAtMs: number | undefined): ClientRateLimitInfo {
  return { totalHits, resetTime: expiresAtMs === undefined ? undefined : new Date(expiresAtMs) };
}
