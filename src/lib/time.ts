export const SECOND_MS = 1_000;
export const MINUTE_MS = 60_000;
export const HOUR_MS = 3_600_000;
export const DAY_MS = 86_400_000;

/** The timers of a real or simulated clock. */
interface Timers {
  /** Calls `callback` after at least `delayMs`. The returned function cancels it. */
  after(delayMs: number, callback: () => void): () => void;
}

/** Waits for `ms` on an injected clock, or until `signal` aborts. Never rejects. For real time, see `sys/sleep.ts`. */
export function sleepOnClock(clock: Timers, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const wake = (): void => {
      cancelTimer();
      signal?.removeEventListener('abort', wake);
      resolve();
    };
    const cancelTimer = clock.after(signal?.aborted === true ? 0 : ms, wake);
    signal?.addEventListener('abort', wake);
  });
}
