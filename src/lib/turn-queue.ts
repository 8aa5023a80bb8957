import {
  createNotRunError,
  estimateResponseMs,
  FairQueue,
  findSkipReason,
  type QueueClock,
  type Reader,
} from './fair-queue.ts';

const TURN_MS_MAX = 10;

interface TurnClock extends QueueClock {
  soon(callback: () => void): void;
}

/** Spreads reads over several turns of the event loop if one event wakes many of them, so that timers still run. */
export class TurnQueue {
  readonly #clock: TurnClock;
  readonly #waiting: FairQueue;
  #turnEndsAtMs: number | undefined;
  #isStopped = false;

  constructor(clock: TurnClock) {
    this.#clock = clock;
    this.#waiting = new FairQueue(clock);
  }

  get size(): number {
    return this.#waiting.size;
  }

  /**
   * Runs `read` at once if this turn has time left, or else when its client is due. Errors: `stopping`, `too-many`,
   * those of `read`.
   */
  run<Result>(
    read: () => Result,
    reader: Reader = {},
    countBytes?: (result: Result) => number,
  ): Result | Promise<Result> {
    const nowMs = this.#clock.nowMs();
    const skipReason = findSkipReason(reader, nowMs);
    if (skipReason !== undefined) throw skipReason;
    if (this.#waiting.size === 0 && this.#hasTime(nowMs)) return this.#runAndCharge(read, reader, countBytes, nowMs);
    return new Promise((resolve, reject) => {
      const start = (): void => {
        try {
          resolve(this.#runAndCharge(read, reader, countBytes, this.#clock.nowMs()));
        } catch (error) {
          reject(error);
        }
      };
      this.#waiting.add({ reader, start, reject });
    });
  }

  /** Runs `read` ahead of all waiting reads. Errors: `stopping`, those of `read`. */
  runNow<Result>(read: () => Result): Result {
    if (this.#isStopped) throw createNotRunError();
    return read();
  }

  /** All reads then fail: a machine that has thrown may have applied half of a command. */
  stop(): void {
    this.#isStopped = true;
  }

  #runAndCharge<Result>(
    read: () => Result,
    reader: Reader,
    countBytes: ((result: Result) => number) | undefined,
    startedAtMs: number,
  ): Result {
    let bytes = 0;
    try {
      const result = this.runNow(read);
      bytes = countBytes?.(result) ?? 0;
      return result;
    } finally {
      this.#waiting.charge(reader, this.#clock.nowMs() - startedAtMs, bytes);
      // The responses are encoded and written after the last read of this turn, so reserve that time now.
      if (this.#turnEndsAtMs !== undefined) this.#turnEndsAtMs -= estimateResponseMs(bytes);
    }
  }

  #hasTime(nowMs: number): boolean {
    if (this.#turnEndsAtMs !== undefined) return nowMs < this.#turnEndsAtMs;
    this.#turnEndsAtMs = nowMs + TURN_MS_MAX;
    this.#clock.soon(() => {
      this.#turnEndsAtMs = undefined;
      while (this.#waiting.size > 0 && this.#hasTime(this.#clock.nowMs())) this.#waiting.serveNext();
    });
    return true;
  }
}
