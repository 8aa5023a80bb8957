// Parses and formats the JSON of Kubernetes, whose integers have 64 bits. One that a number cannot hold is a bigint.

import { isShallowJson, tryParseJson } from '../../lib/json.ts';

/** Returns undefined if the text is not JSON or is nested too deeply. */
export function parseShallowJson(text: string): unknown {
  const json = tryParseJson(text);
  if (json === undefined || !isShallowJson(json)) return undefined;
  if (!/[:,[]\s*-?\d{16}/.test(text)) return json;
  return JSON.parse(text, (_, value, { source = '' }: { readonly source?: string }) =>
    /^-?\d{16,19}$/.test(source) ? narrowInteger(BigInt(source)) : value,
  );
}

export function narrowInteger(integer: bigint): number | bigint {
  return Number.isSafeInteger(Number(integer)) ? Number(integer) : integer;
}

/** Like `JSON.stringify`, but writes a bigint as a number. */
export function formatExactJson(json: unknown): string {
  return JSON.stringify(json ?? null, (_, value) => (typeof value === 'bigint' ? JSON.rawJSON(String(value)) : value));
}
