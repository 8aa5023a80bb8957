export type JsonObject = Readonly<Record<string, unknown>>;

/** No real value is nested more deeply. */
const NESTING_DEPTH_MAX = 200;

export function isObjectOrArray(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null;
}

export function isRecord(value: unknown): value is JsonObject {
  return isObjectOrArray(value) && !Array.isArray(value);
}

/** Whether a recursive walk, such as that of `JSON.stringify`, is safe from a stack overflow. */
export function isShallowJson(json: unknown, depthMax = NESTING_DEPTH_MAX): boolean {
  if (!isObjectOrArray(json)) return true;
  return depthMax > 0 && Object.values(json).every((child) => isShallowJson(child, depthMax - 1));
}

/** Looks up an untrusted key. Unlike `table[key]`, it ignores inherited properties such as `constructor`. */
export function findOwnValue<T>(table: Readonly<Record<string, T>>, key: string): T | undefined {
  return Object.hasOwn(table, key) ? table[key] : undefined;
}

/** Parses JSON. Returns undefined if the text is missing or is not JSON. */
export function tryParseJson(text: string | undefined): unknown {
  if (text === undefined) return undefined;
  try {
    return JSON.parse(text);
  } catch {
    // Invalid JSON is an ordinary result: the text may be damaged, or come from another program.
    return undefined;
  }
}
