import { LIMIT_WARNING_QUIET_MS } from '../../lib/limits.ts';
import type { Logger } from '../../lib/logger.ts';

/** Logs a warning only if it has not occurred for a while, so that clients cannot flood the log. */
export class RateLimitedLogger {
  readonly #logger: Logger | undefined;
  readonly #lastOccurredAtMs = new Map<string, number>();

  constructor(logger: Logger | undefined) {
    this.#logger = logger;
  }

  /** Repeats are recognized by their text, so `message` must have no varying parts. */
  warn(message: string): void {
    const nowMs = performance.now();
    const lastOccurredAtMs = this.#lastOccurredAtMs.get(message) ?? Number.NEGATIVE_INFINITY;
    this.#lastOccurredAtMs.set(message, nowMs);
    if (nowMs - lastOccurredAtMs > LIMIT_WARNING_QUIET_MS) this.#logger?.warn(message);
  }
}
