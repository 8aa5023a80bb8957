import { LIMIT_WARNING_QUIET_MS } from '../../lib/limits.ts';
import type { Logger } from '../../lib/logger.ts';

/** Logs a warning only if it has not occurred for a while, so that clients cannot flood the log. */
export class RateLimitedLogger {
  readonly #logger: Logger | undefined;
  readonly #lastOccurredAtMs = new Map<string, number>();

  constructor(logger: Logger | undefined) {
    this.#logger = logger;
  }

  /** Repeats are recognized by `key`, which must have no varying parts. */
  warn(message: string, key = message): void {
    const nowMs = performance.now();
    const lastOccurredAtMs = this.#lastOccurredAtMs.get(key) ?? Number.NEGATIVE_INFINITY;
    this.#lastOccurredAtMs.set(key, nowMs);
    if (nowMs - lastOccurredAtMs > LIMIT_WARNING_QUIET_MS) this.#logger?.warn(message);
  }
}
