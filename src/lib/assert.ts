/** Signals a bug in this program. It is never the result of bad input. */
export class AssertionFailure extends Error {
  override readonly name = 'AssertionFailure';
}

/**
 * Throws if `condition` is false, in production too: a faulty node must not continue. `messageNumbers` are appended to
 * the message. Hot paths use them instead of a template string, which would be built even if the assertion holds.
 */
export function assert(condition: unknown, message: string, ...messageNumbers: readonly number[]): asserts condition {
  if (!condition) throw new AssertionFailure([message, ...messageNumbers].join(' '));
}

/** Marks the default branch of an exhaustive switch. The compiler proves that it is unreachable. */
export function assertNever(value: never, description = 'case'): never {
  throw new AssertionFailure(`Unknown ${description}: ${JSON.stringify(value)}`);
}

export function requirePresent<T>(value: T | undefined | null, description: string): T {
  if (value === undefined || value === null) throw new AssertionFailure(`Missing ${description}`);
  return value;
}
