/** JSON as it is parsed. */
export type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json };

/**
 * What turns one document into another: for objects the keys that differ, for arrays of objects of the same length the
 * elements that differ by their places, else the new value. Undefined if that cannot say it, because a key is gone.
 */
export function changeOf(before: Json, after: Json): Json | undefined {
  if (!isContainer(before) || !isContainer(after)) return after;
  const isList = Array.isArray(after);
  if (isList !== Array.isArray(before)) return undefined;
  if (isList && !haveSamePlaces(before, after)) return after;
  const [old, entries] = [new Map(Object.entries(before)), Object.entries(after)];
  const change: [string, Json][] = [];
  for (const [key, value] of entries) {
    const earlier = old.get(key);
    old.delete(key);
    if (earlier !== undefined && isSame(earlier, value)) continue;
    const part = earlier === undefined ? value : changeOf(earlier, value);
    if (part === undefined) return isList ? after : undefined;
    change.push([key, part]);
  }
  return old.size > 0 ? undefined : Object.fromEntries(change);
}

/** The document after a change. It shares what has not changed. */
export function changed(before: Json, change: Json): Json {
  if (!isContainer(before) || !isContainer(change) || Array.isArray(change)) return change;
  const old = new Map(Object.entries(before));
  for (const [key, part] of Object.entries(change)) {
    const earlier = old.get(key);
    old.set(key, earlier === undefined ? part : changed(earlier, part));
  }
  return Array.isArray(before) ? [...old.values()] : Object.fromEntries(old);
}

function isContainer(value: Json): value is Exclude<Json, null | boolean | number | string> {
  return typeof value === 'object' && value !== null;
}

/** Lists of texts and numbers are short, and are repeated as a whole. */
function haveSamePlaces(before: Json, after: Json): boolean {
  return (
    Array.isArray(before) &&
    Array.isArray(after) &&
    before.length === after.length &&
    [...before, ...after].every((item) => isContainer(item) && !Array.isArray(item))
  );
}

function isSame(a: Json, b: Json): boolean {
  return a === b || (isContainer(a) && isContainer(b) && JSON.stringify(a) === JSON.stringify(b));
}
