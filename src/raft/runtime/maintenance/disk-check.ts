import { toRaftError } from '../../../lib/errors.ts';
import type { Clock, LogStore } from '../../ports.ts';

/** A disk that has written something within this time is not tested, in milliseconds. */
const RECENT_MS = 3_000;

/** Health rules call a disk stuck before this time has passed, in milliseconds. */
const WAIT_MS = 1_100;

/** Tests the disk of a node that has nothing to write. Otherwise, only the next write would show that it hangs or fails. */
export class DiskCheck {
  readonly #store: Pick<LogStore, 'writeAgain'>;
  readonly #clock: Clock;
  #beganMs: number | null = null;
  #endedMs = Number.NEGATIVE_INFINITY;
  #failure: string | undefined;

  constructor({ store, clock }: { readonly store: Pick<LogStore, 'writeAgain'>; readonly clock: Clock }) {
    this.#store = store;
    this.#clock = clock;
  }

  /** How long a test has taken so far; 0 if there is none. */
  get forMs(): number {
    return this.#beganMs === null ? 0 : this.#clock.nowMs() - this.#beganMs;
  }

  /** Why the last test failed, as a sentence without its full stop. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /** Resolves when the disk has answered, or has had enough time. `idleForMs` is the time since its last write. */
  async run(idleForMs: number): Promise<void> {
    const nowMs = this.#clock.nowMs();
    // The disk has written since the test.
    if (idleForMs < nowMs - this.#endedMs) this.#failure = undefined;
    if (this.#beganMs !== null || Math.min(idleForMs, nowMs - this.#endedMs) < RECENT_MS) return;
    this.#beganMs = nowMs;
    await new Promise<void>((resolve) => {
      const cancel = this.#clock.after(WAIT_MS, resolve);
      void this.#write().finally(() => {
        cancel();
        resolve();
      });
    });
  }

  async #write(): Promise<void> {
    try {
      await this.#store.writeAgain?.();
      this.#failure = undefined;
    } catch (error) {
      this.#failure = toRaftError(error).message.replace(/\.$/, '');
    }
    this.#beganMs = null;
    this.#endedMs = this.#clock.nowMs();
  }
}
