import { toRaftError } from '../../../lib/errors.ts';
import type { Clock, LogStore } from '../../ports.ts';

/** A disk that has completed a write within this time is not tested. */
const RECENT_WRITE_MS = 3_000;

/** How long `run` waits for a test write. Longer than `STUCK_WRITE_MS`, so that the next stats show a hung disk. */
const TEST_WAIT_MS = 1_100;

/** Tests an idle node's disk by rewriting data unchanged, so that a failure is noticed before the next real write. */
export class DiskCheck {
  readonly #store: Pick<LogStore, 'writeAgain'>;
  readonly #clock: Clock;
  #testStartedAtMs: number | null = null;
  #lastTestFinishedAtMs = Number.NEGATIVE_INFINITY;
  #failure: string | undefined;

  constructor({ store, clock }: { readonly store: Pick<LogStore, 'writeAgain'>; readonly clock: Clock }) {
    this.#store = store;
    this.#clock = clock;
  }

  /** How long the running test has taken so far; 0 if none is running. */
  get elapsedMs(): number {
    return this.#testStartedAtMs === null ? 0 : this.#clock.nowMs() - this.#testStartedAtMs;
  }

  /** Why the last test failed, as a sentence without its full stop. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /** Tests the disk, unless it was recently written or tested. Waits at most `TEST_WAIT_MS` for the test to finish. */
  async run(lastWriteAgeMs: number): Promise<void> {
    const nowMs = this.#clock.nowMs();
    // A successful write since the last test clears that test's failure.
    if (lastWriteAgeMs < nowMs - this.#lastTestFinishedAtMs) this.#failure = undefined;
    if (
      this.#testStartedAtMs !== null ||
      Math.min(lastWriteAgeMs, nowMs - this.#lastTestFinishedAtMs) < RECENT_WRITE_MS
    )
      return;
    this.#testStartedAtMs = nowMs;
    await new Promise<void>((resolve) => {
      const cancelTimer = this.#clock.after(TEST_WAIT_MS, resolve);
      void this.#runTestWrite().finally(() => {
        cancelTimer();
        resolve();
      });
    });
  }

  async #runTestWrite(): Promise<void> {
    try {
      await this.#store.writeAgain();
      this.#failure = undefined;
    } catch (error) {
      this.#failure = toRaftError(error).message.replace(/\.$/, '');
    }
    this.#testStartedAtMs = null;
    this.#lastTestFinishedAtMs = this.#clock.nowMs();
  }
}
