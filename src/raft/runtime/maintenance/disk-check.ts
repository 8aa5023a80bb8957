import { toRaftError } from '../../../lib/errors.ts';
import type { Clock, LogStore } from '../../ports.ts';

/** A disk that has completed a write within this time is not tested. */
const RECENT_WRITE_MS = 3_000;

/**
 * How long `run` waits for a test write. It is longer than the time after which the health rules report a stuck disk.
 */
const TEST_WAIT_MS = 1_100;

/**
 * Tests the disk of an idle node with a write. Without the test, a hung or failing disk would go unnoticed until the
 * next real write.
 */
export class DiskCheck {
  readonly #store: Pick<LogStore, 'writeAgain'>;
  readonly #clock: Clock;
  #testStartedMs: number | null = null;
  #lastTestFinishedMs = Number.NEGATIVE_INFINITY;
  #failure: string | undefined;

  constructor({ store, clock }: { readonly store: Pick<LogStore, 'writeAgain'>; readonly clock: Clock }) {
    this.#store = store;
    this.#clock = clock;
  }

  /** How long the running test has taken so far; 0 if none is running. */
  get elapsedMs(): number {
    return this.#testStartedMs === null ? 0 : this.#clock.nowMs() - this.#testStartedMs;
  }

  /** Why the last test failed, as a sentence without its full stop. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /**
   * Tests the disk unless it has written recently. Resolves when the test finishes, or after `TEST_WAIT_MS`.
   * `idleForMs` is the time since the disk's last write.
   */
  async run(idleForMs: number): Promise<void> {
    const nowMs = this.#clock.nowMs();
    // A successful write since the last test clears that test's failure.
    if (idleForMs < nowMs - this.#lastTestFinishedMs) this.#failure = undefined;
    if (
      this.#testStartedMs !== null ||
      Math.min(idleForMs, nowMs - this.#lastTestFinishedMs) < RECENT_WRITE_MS
    )
      return;
    this.#testStartedMs = nowMs;
    await new Promise<void>((resolve) => {
      const cancelTimer = this.#clock.after(TEST_WAIT_MS, resolve);
      void this.#writeTestData().finally(() => {
        cancelTimer();
        resolve();
      });
    });
  }

  async #writeTestData(): Promise<void> {
    try {
      await this.#store.writeAgain?.();
      this.#failure = undefined;
    } catch (error) {
      this.#failure = toRaftError(error).message.replace(/\.$/, '');
    }
    this.#testStartedMs = null;
    this.#lastTestFinishedMs = this.#clock.nowMs();
  }
}
