/** A parsed JSON value. */
export type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json };

/**
 * Computes the delta that turns `before` into `after`. For objects, it holds the keys that differ. For equally long
 * arrays of objects, it holds the elements that differ, keyed by index. Otherwise it is the new value. Returns
 * undefined if no delta can express the change, as when a key was removed.
 */
export function computeJsonDelta(before: Json, after: Json): Json | undefined {
  if (!isContainer(before) || !isContainer(after)) return after;
  const isList = Array.isArray(after);
  if (isList !== Array.isArray(before)) return undefined;
  if (isList && !canDiffByIndex(before, after)) return after;
  const [old, entries] = [new Map(Object.entries(before)), Object.entries(after)];
  const delta: [string, Json][] = [];
  for (const [key, value] of entries) {
    const earlier = old.get(key);
    old.delete(key);
    if (earlier !== undefined && areJsonEqual(earlier, value)) continue;
    const part = earlier === undefined ? value : computeJsonDelta(earlier, value);
    if (part === undefined) return isList ? after : undefined;
    delta.push([key, part]);
  }
  return old.size > 0 ? undefined : Object.fromEntries(delta);
}

/** Applies a delta from `computeJsonDelta`. The result shares its unchanged parts with `before`. */
export function applyJsonDelta(before: Json, delta: Json): Json {
  if (!isContainer(before) || !isContainer(delta) || Array.isArray(delta)) return delta;
  const old = new Map(Object.entries(before));
  for (const [key, part] of Object.entries(delta)) {
    const earlier = old.get(key);
    old.set(key, earlier === undefined ? part : applyJsonDelta(earlier, part));
  }
  return Array.isArray(before) ? [...old.values()] : Object.fromEntries(old);
}

function isContainer(value: Json): value is Exclude<Json, null | boolean | number | string> {
  return typeof value === 'object' && value !== null;
}

/**
 * Whether both values are equally long arrays of objects. Arrays of strings and numbers are short, so they are
 * replaced entirely.
 */
function canDiffByIndex(before: Json, after: Json): boolean {
  return (
    Array.isArray(before) &&
    Array.isArray(after) &&
    before.length === after.length &&
    [...before, ...after].every((item) => isContainer(item) && !Array.isArray(item))
  );
}

function areJsonEqual(a: Json, b: Json): boolean {
  return a === b || (isContainer(a) && isContainer(b) && JSON.stringify(a) === JSON.stringify(b));
}
