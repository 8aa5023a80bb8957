import { tryDecodeUtf8 } from '../../lib/bytes.ts';
import { isObject, tryParseJson } from '../../lib/json.ts';

/** Parses JSON; undefined if the bytes are not JSON. */
export function jsonIn(body: Uint8Array): unknown {
  return tryParseJson(tryDecodeUtf8(body));
}

/** An own property of a value of unknown shape. */
export function field(value: unknown, name: string): unknown {
  if (!isObject(value)) return undefined;
  return Object.getOwnPropertyDescriptor(value, name)?.value;
}
