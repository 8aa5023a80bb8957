/**
 * The keys of one lease, in the order in which they were attached. Most leases have a few keys, in an immutable array,
 * which takes little memory and which snapshots share. More keys are kept in a set, so that a change copies nothing.
 */
export type LeaseKeys = readonly string[] | Set<string>;

const ARRAY_KEYS_MAX = 8;

export function countKeys(keys: LeaseKeys): number {
  return keys instanceof Set ? keys.size : keys.length;
}

/** Adds a key that is absent. The result replaces `keys`. */
export function addKey(keys: LeaseKeys, key: string): LeaseKeys {
  if (keys instanceof Set) return keys.add(key);
  return keys.length < ARRAY_KEYS_MAX ? keys.toSpliced(keys.length, 0, key) : new Set(keys).add(key);
}

/** Removes a key that is present. The result replaces `keys`. */
export function removeKey(keys: LeaseKeys, key: string): LeaseKeys {
  if (!(keys instanceof Set)) return keys.toSpliced(keys.indexOf(key), 1);
  keys.delete(key);
  return keys;
}

/** Returns a list that later changes do not affect. */
export function listKeys(keys: LeaseKeys): readonly string[] {
  return keys instanceof Set ? [...keys] : keys;
}
