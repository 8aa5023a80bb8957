import { LIMIT_QUIET_MS } from '../../lib/limits.ts';
import type { Logger } from '../../lib/logger.ts';

/**
 * Logs a warning, and again only after `LIMIT_QUIET_MS` without it. Otherwise many clients could flood the log.
 */
export class RateLimitedLog {
  readonly #logger: Logger | undefined;
  readonly #lastMs = new Map<string, number>();

  constructor(logger: Logger | undefined) {
    this.#logger = logger;
  }

  /** `sentence` identifies the warning, so it must always be the same. */
  warn(sentence: string): void {
    const nowMs = performance.now();
    const lastMs = this.#lastMs.get(sentence) ?? Number.NEGATIVE_INFINITY;
    this.#lastMs.set(sentence, nowMs);
    if (nowMs - lastMs > LIMIT_QUIET_MS) this.#logger?.warn(sentence);
  }
}
