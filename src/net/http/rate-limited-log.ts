import { LIMIT_WARNING_QUIET_MS } from '../../lib/limits.ts';
import type { Logger } from '../../lib/logger.ts';

/**
 * Logs a warning once, and again only after it has not occurred for `LIMIT_WARNING_QUIET_MS`. Otherwise clients could flood
 * the log.
 */
export class RateLimitedLog {
  readonly #logger: Logger | undefined;
  readonly #lastOccurredMs = new Map<string, number>();

  constructor(logger: Logger | undefined) {
    this.#logger = logger;
  }

  /**
   * Logs `message` unless it occurred recently. Repeats are recognized by their text, so it must have no varying
   * parts.
   */
  warn(message: string): void {
    const nowMs = performance.now();
    const lastOccurredMs = this.#lastOccurredMs.get(message) ?? Number.NEGATIVE_INFINITY;
    this.#lastOccurredMs.set(message, nowMs);
    if (nowMs - lastOccurredMs > LIMIT_WARNING_QUIET_MS) this.#logger?.warn(message);
  }
}
