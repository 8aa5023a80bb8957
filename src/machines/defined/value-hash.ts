// Hashes the state of a defined machine by value. A snapshot's bytes would not do, because they show which objects
// are shared: a module's constant is one object on a node that kept running, and two on a node that loaded a snapshot
// and then stored the constant again. Backups and peers hold these hashes, so the algorithm must never change.

import { hashInteger, hashText, INITIAL_HASH } from '../../lib/hash.ts';
import { type ReadListeners, type Token, TokenReader } from './state-tokens.ts';

/** For each tag of an object: how many items follow it, per unit of its size. */
const ITEMS_BY_TAG = new Map(
  Object.entries({ array: 1, set: 1, map: 2, object: 2, dictionary: 2, date: 0, bytes: 0, buffer: 0 }),
);

interface HashedObject {
  readonly id: number;
  /** Covers the items, except for the content of `cyclicItems`. */
  hash: number;
  missingCount: number;
  /** The items from which a cycle can be reached. */
  cyclicItems: HashedObject[] | undefined;
}

/** Of a complete object from which no cycle can be reached, only the hash is kept. As an int32, it needs no heap. */
type KnownObject = HashedObject | number;

/**
 * Works in steps of a few milliseconds, and yields the cost so far after each: about the number of values read. The
 * state must not change meanwhile. Throws `bad-request` if a value cannot be stored.
 */
export function* hashValues(state: unknown, listeners?: ReadListeners): Generator<number, number> {
  const reader = new TokenReader(state, listeners);
  const root: HashedObject = { id: -1, hash: INITIAL_HASH | 0, missingCount: 1, cyclicItems: undefined };
  const objects: KnownObject[] = [];
  const parents = [root];
  for (;;) {
    addTokens(reader.readStep(), parents, objects);
    if (reader.isDone) return root.cyclicItems === undefined ? root.hash >>> 0 : hashCycles(objects);
    yield reader.cost;
  }
}

function addTokens(tokens: readonly Token[], parents: HashedObject[], objects: KnownObject[]): void {
  let current = parents.pop() as HashedObject;
  for (const token of tokens) {
    const isTagged = typeof token === 'object' && token !== null;
    const itemsPerSize = isTagged ? ITEMS_BY_TAG.get(token[0]) : undefined;
    if (isTagged && token[0] === 'ref') addObject(current, objects[Number(token[1])] as KnownObject);
    else if (!isTagged || itemsPerSize === undefined) addItem(current, hashToken(token));
    else {
      parents.push(current);
      const missingCount = itemsPerSize && itemsPerSize * Number(token[1]);
      current = { id: objects.length, hash: hashToken(token) | 0, missingCount, cyclicItems: undefined };
      objects.push(current);
    }
    while (current.missingCount === 0 && parents.length > 0) {
      const complete = current.cyclicItems === undefined ? current.hash : current;
      objects[current.id] = complete;
      current = parents.pop() as HashedObject;
      addObject(current, complete);
    }
  }
  parents.push(current);
}

export function hashToken(token: Token): number {
  if (typeof token === 'string') return hashText(INITIAL_HASH, token);
  if (typeof token !== 'object' || token === null) return hashText(0, String(token));
  return hashText(hashText(1, token[0]), String(token[1]));
}

function addItem(parent: HashedObject, hash: number): void {
  parent.hash = hashInteger(parent.hash, hash) | 0;
  parent.missingCount--;
}

function addObject(parent: HashedObject, object: KnownObject): void {
  if (typeof object === 'number') return addItem(parent, object);
  parent.cyclicItems ??= [];
  parent.cyclicItems.push(object);
  addItem(parent, 0);
}

/** Counts equal objects once and in no order, so that it does not matter where a cycle is entered, or how often. */
function hashCycles(objects: readonly KnownObject[]): number {
  const hashes = new Set<number>();
  for (const { hash, cyclicItems = [] } of objects.filter((each) => typeof each !== 'number'))
    hashes.add(cyclicItems.reduce((mixed, item) => hashInteger(mixed, item.hash), hash));
  return [...hashes].reduce((sum, hash) => (sum + hash) >>> 0, 0);
}
