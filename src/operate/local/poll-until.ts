import { setTimeout as delay } from 'node:timers/promises';

/** Polls `check` and returns its first defined result, or undefined on timeout. Rejects if `check` rejects. */
export async function pollUntil<T>(
  check: () => Promise<T | undefined>,
  timeoutMs: number,
  pollMs = 20,
): Promise<T | undefined> {
  const deadlineAtMs = performance.now() + timeoutMs;
  for (;;) {
    const result = await check();
    if (result !== undefined || performance.now() > deadlineAtMs) return result;
    await delay(pollMs);
  }
}
