import { RaftError, type RaftErrorCode } from '../../src/lib/errors.ts';

const POLL_MS = 10;

/** No election, restart or slow host excuses these. */
const WRONG_CODES: readonly RaftErrorCode[] = ['bad-request', 'machine-error', 'damaged', 'disk-failed', 'unexpected'];

/**
 * Repeats `attempt` until it returns something other than `undefined` or `false`. An error also means "not yet", unless
 * it shows a wrong answer, such as a failed `expect`: a right answer later must not hide that. `withinMs` only ends a
 * test that hangs.
 */
export async function eventually<T>(
  what: string,
  attempt: () => Promise<T | false | undefined> | T | false | undefined,
  withinMs = 60_000,
): Promise<T> {
  const deadlineMs = performance.now() + withinMs;
  let lastError: unknown;
  while (performance.now() < deadlineMs) {
    try {
      const value = await attempt();
      if (value !== undefined && value !== false) return value;
      lastError = undefined;
    } catch (error) {
      if (isWrongAnswer(error)) throw error;
      lastError = error;
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  throw new Error(`It never came to pass within ${withinMs} ms: ${what}`, { cause: lastError });
}

function isWrongAnswer(error: unknown): boolean {
  if (error instanceof RaftError) return WRONG_CODES.includes(error.code);
  return error instanceof Error && ['AssertionError', 'AssertionFailure'].includes(error.name);
}
