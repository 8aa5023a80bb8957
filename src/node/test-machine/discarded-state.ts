// A node replaces the state when it loads a snapshot. So a module that keeps an object of the state, as in a cache,
// later reads one that no command changes any more.

import { isObjectOrArray, isRecord } from '../../lib/json.ts';

/** One count serves all tests, because a module's cache outlives the test that has filled it. */
let useCount = 0;

/** Returns how often an object has been used after `runAndDiscard` was done with it. */
export const countDiscardedUses = (): number => useCount;

/** Calls `run`, and then counts each use of an object that `state` had before. The objects keep working. */
export function runAndDiscard(state: unknown, run: () => void): void {
  const objects = new Set([Object(state)]);
  for (const object of objects) for (const item of listItems(object)) if (isObjectOrArray(item)) objects.add(item);
  try {
    run();
  } finally {
    for (const object of objects) watchUses(object);
  }
}

function listItems(object: object): unknown[] {
  if (object instanceof Map || object instanceof Set) return [...object.keys(), ...object.values()];
  return ArrayBuffer.isView(object) ? [] : Object.values(object);
}

const COUNTING_HANDLER: ProxyHandler<object> = { get: (...args) => countUse(Reflect.get(...args)) };

function watchUses(object: object): void {
  if (isRecord(object) && !(Symbol.iterator in object))
    for (const [key, value] of Object.entries(object))
      Reflect.defineProperty(object, key, { get: () => countUse(value), set: countUse });
  // The prototype sees the methods of a collection, and the keys that an object lacks.
  Reflect.setPrototypeOf(object, new Proxy(Object.create(Object.getPrototypeOf(object)), COUNTING_HANDLER));
}

function countUse(value: unknown): unknown {
  useCount++;
  return value;
}
