import { repeatUntil } from '../../lib/sys/repeat-until.ts';

/** Polls `check` and returns its first defined result, or undefined on timeout. Rejects if `check` rejects. */
export function pollUntil<T>(
  check: () => Promise<T | undefined>,
  timeoutMs: number,
  pollMs = 20,
): Promise<T | undefined> {
  return repeatUntil(check, (result) => result !== undefined, timeoutMs, pollMs);
}
