// Parses and formats the JSON of Kubernetes, whose integers have 64 bits. One that a number cannot hold is a bigint.
// Node 20 gives a reviver no access to the source text, so such an integer passes through JSON as a marked string.

import { isShallowJson, tryParseJson } from '../../../lib/json.ts';

/** Begins the string of an integer. Go never writes a lone surrogate, so no real string begins with it. */
const MARK = '\udfff';

/** Returns undefined if the text is not JSON or is nested too deeply. */
export function parseShallowJson(text: string): unknown {
  const json = tryParseJson(text);
  if (json === undefined || !isShallowJson(json)) return undefined;
  if (!/[:,[]\s*-?\d{16}/.test(text)) return json;
  const marked = text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[-+.\deE]+/g, (token) =>
    /^-?\d{16,19}$/.test(token) ? `"${MARK}${token}"` : token,
  );
  return JSON.parse(marked, (_, value) =>
    typeof value === 'string' && /^\udfff-?\d+$/.test(value) ? narrowInteger(BigInt(value.slice(1))) : value,
  );
}

export function narrowInteger(integer: bigint): number | bigint {
  return Number.isSafeInteger(Number(integer)) ? Number(integer) : integer;
}

/** Like `JSON.stringify`, but writes a bigint as a number. */
export function formatExactJson(json: unknown): string {
  const text = JSON.stringify(json ?? null, (_, value) => (typeof value === 'bigint' ? `${MARK}${value}` : value));
  return text.replace(/"\\udfff(-?\d+)"/g, '$1');
}
