import { LIMIT_WARNING_QUIET_MS } from '../../lib/limits.ts';
import type { Logger } from '../../lib/logger.ts';

/**
 * Logs a warning once, and again only after it has not occurred for `LIMIT_WARNING_QUIET_MS`. Otherwise clients could flood
 * the log.
 */
export class RateLimitedLogger {
  readonly #logger: Logger | undefined;
  readonly #lastOccurredAtMs = new Map<string, number>();

  constructor(logger: Logger | undefined) {
    this.#logger = logger;
  }

  /** Logs `message` unless it occurred recently. Repeats are recognized by their text, so it must have no varying parts. */
  warn(message: string): void {
    const nowMs = performance.now();
    const lastOccurredAtMs = this.#lastOccurredAtMs.get(message) ?? Number.NEGATIVE_INFINITY;
    this.#lastOccurredAtMs.set(message, nowMs);
    if (nowMs - lastOccurredAtMs > LIMIT_WARNING_QUIET_MS) this.#logger?.warn(message);
  }
}
