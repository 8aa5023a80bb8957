import { isObjectOrArray } from '../../../lib/json.ts';

/**
 * Presents the state of a defined machine to CEL, whose integers are bigints: otherwise `1 in state.jobs` would be
 * false for the key 1. The view is lazy, because copying the state after each entry would take quadratic time.
 */
export function toStateView(value: unknown): unknown {
  if (Number.isSafeInteger(value)) return BigInt(Number(value));
  if (!isObjectOrArray(value) || value instanceof Date || value instanceof Uint8Array) return value;
  if (value instanceof Map || value instanceof Set) return toCollectionView(value);
  // A proxy may not change the values of a frozen object.
  const target = !Object.isFrozen(value) ? value : Array.isArray(value) ? [...value] : { ...value };
  return new Proxy(target, {
    get: (_, key) => (key === 'length' && Array.isArray(value) ? value.length : toStateView(Reflect.get(value, key))),
  });
}

function toCollectionView(collection: Map<unknown, unknown> | Set<unknown>): object {
  const toKey = (key: unknown) => (typeof key === 'bigint' && !collection.has(key) ? Number(key) : key);
  function* mapItems(items: Iterable<unknown>): Generator<unknown> {
    for (const item of items) yield toStateView(item);
  }
  const members = {
    size: collection.size,
    has: (key: unknown) => collection.has(toKey(key)),
    get: (key: unknown) => (collection instanceof Map ? toStateView(collection.get(toKey(key))) : undefined),
    keys: () => mapItems(collection.keys()),
    values: () => mapItems(collection.values()),
    entries: () => mapItems(collection.entries()),
    [Symbol.iterator]: () => mapItems(collection),
  };
  return Object.setPrototypeOf(members, Object.getPrototypeOf(collection));
}
