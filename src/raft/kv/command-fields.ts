import { encodeUtf8 } from '../../lib/bytes.ts';
import { KEY_BYTES_MAX } from '../../lib/limits.ts';
import type { KvProblem, KvRefusal } from './protocol.ts';

/** The fields of a command in JSON. */
export type Fields = Readonly<Record<string, unknown>>;

export type Parsed<Command> =
  | { readonly ok: true; readonly command: Command }
  | { readonly ok: false; readonly problem: KvProblem };

export function bad(message: string): Parsed<never> {
  return { ok: false, problem: { code: 'bad-command', message } };
}

/** The response to a command that changes nothing. */
export function refusal(error: KvProblem): KvRefusal {
  return { ok: false, error };
}

/** An unknown field may be misspelled. Ignoring it could do something other than intended. */
export function hasOnly(fields: Fields, names: readonly string[]): boolean {
  for (const name in fields) if (!names.includes(name)) return false;
  return true;
}

export function isInteger(value: unknown, min = 1, max = Number.MAX_SAFE_INTEGER): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max;
}

/** The refusal of a key that is empty or too long. */
export function badKey(key: string): Parsed<never> | undefined {
  // A UTF-16 code unit takes at most three bytes in UTF-8, so most keys need not be encoded to check their length.
  if (key.length >= 1 && 3 * key.length <= KEY_BYTES_MAX) return undefined;
  const { length } = encodeUtf8(key);
  if (length >= 1 && length <= KEY_BYTES_MAX) return undefined;
  return {
    ok: false,
    problem: { code: 'bad-key', message: `a key must have 1 to ${KEY_BYTES_MAX} bytes, not ${length}` },
  };
}
