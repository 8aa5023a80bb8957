/** A parsed JSON value. It uses `object`, not an index signature, so that interface types are assignable to it. */
export type Json = null | boolean | number | string | object;

/**
 * Computes the delta that turns `before` into `after`. For two objects, it holds the keys that differ. For two equally
 * long arrays of objects, it holds the elements that differ, keyed by position. For anything else, the delta is the
 * new value. Returns undefined if no delta can express the change, for example if a key was removed.
 */
export function computeJsonDelta(before: Json, after: Json): Json | undefined {
  if (!isContainer(before) || !isContainer(after)) return after;
  const isArray = Array.isArray(after);
  if (isArray !== Array.isArray(before)) return undefined;
  if (isArray && !canDiffByPosition(before, after)) return after;
  const [unmatchedOldEntries, newEntries] = [new Map(Object.entries(before)), Object.entries(after)];
  const delta: [string, Json][] = [];
  for (const [key, value] of newEntries) {
    const oldValue = unmatchedOldEntries.get(key);
    unmatchedOldEntries.delete(key);
    if (oldValue !== undefined && areJsonEqual(oldValue, value)) continue;
    const childDelta = oldValue === undefined ? value : computeJsonDelta(oldValue, value);
    if (childDelta === undefined) return isArray ? after : undefined;
    delta.push([key, childDelta]);
  }
  return unmatchedOldEntries.size > 0 ? undefined : Object.fromEntries(delta);
}

/** Applies a delta from `computeJsonDelta`. The result shares its unchanged parts with `before`. */
export function applyJsonDelta(before: Json, delta: Json): Json {
  if (!isContainer(before) || !isContainer(delta) || Array.isArray(delta)) return delta;
  const result = new Map(Object.entries(before));
  for (const [key, childDelta] of Object.entries(delta)) {
    const oldValue = result.get(key);
    result.set(key, oldValue === undefined ? childDelta : applyJsonDelta(oldValue, childDelta));
  }
  return Array.isArray(before) ? [...result.values()] : Object.fromEntries(result);
}

function isContainer(value: Json): value is object {
  return typeof value === 'object' && value !== null;
}

/** Only arrays of objects qualify. Arrays of strings and numbers are short, so they are replaced entirely. */
function canDiffByPosition(before: Json, after: Json): boolean {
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
