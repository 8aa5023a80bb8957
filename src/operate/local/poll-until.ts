import { setTimeout as delay } from 'node:timers/promises';

const POLL_MS = 20;

/** Polls `check` until it returns a value, and returns that value, or undefined on timeout. Rejects if `check` does. */
export async function pollUntil<T>(
  check: () => Promise<T | undefined>,
  timeoutMs: number,
  pollMs: number = POLL_MS,
): Promise<T | undefined> {
  const deadlineAtMs = performance.now() + timeoutMs;
  for (;;) {
    const result = await check();
    if (result !== undefined || performance.now() > deadlineAtMs) return result;
    await delay(pollMs);
  }
}
