import { setTimeout as delay } from 'node:timers/promises';

/** Repeats `attempt` until its result `isDone` or `timeoutMs` has passed, and returns the last result. */
export async function repeatUntil<T>(
  attempt: () => Promise<T>,
  isDone: (result: T) => boolean,
  timeoutMs: number,
  pauseMs = 100,
): Promise<T> {
  for (const deadlineAtMs = performance.now() + timeoutMs; ; await delay(pauseMs)) {
    const result = await attempt();
    if (isDone(result) || performance.now() > deadlineAtMs) return result;
  }
}
