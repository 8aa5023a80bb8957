import { tryDecodeUtf8 } from '../../lib/bytes.ts';
import { isObjectOrArray, tryParseJson } from '../../lib/json.ts';

/** Parses JSON. Returns undefined if the bytes are not valid UTF-8 or not JSON. */
export function tryParseJsonBytes(body: Uint8Array): unknown {
  return tryParseJson(tryDecodeUtf8(body));
}

/** Returns an own property of a value of unknown shape, or undefined if there is none. */
export function getField(value: unknown, name: string): unknown {
  if (!isObjectOrArray(value)) return undefined;
  return Object.getOwnPropertyDescriptor(value, name)?.value;
}
