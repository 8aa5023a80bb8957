// Hashes the state of a defined machine by value. A snapshot's bytes would not do, because they show which objects
// are shared: a module's constant is one object on a node that kept running, and two on a node that loaded a snapshot
// and then stored the constant again. Backups and peers hold these hashes, so the algorithm must never change.

import { hashInteger, hashText, INITIAL_HASH } from '../../lib/hash.ts';
import type { OnSparseArray } from './sparse-arrays.ts';
import { generateTokens, type Token } from './state-tokens.ts';

/** A step of this cost takes a few milliseconds. */
export const COST_PER_STEP = 8_192;
const CHARACTERS_PER_COST = 64;

/** For each tag of an object: how many items follow it, per unit of its size. */
const ITEMS_BY_TAG: Readonly<Record<string, number>> = {
  array: 1,
  set: 1,
  map: 2,
  object: 2,
  dictionary: 2,
  date: 0,
  bytes: 0,
  buffer: 0,
};

interface HashedObject {
  /** Covers the items, except for the content of `cyclicItems`. */
  hash: number;
  missingCount: number;
  /** The items from which a cycle can be reached. */
  cyclicItems: HashedObject[] | undefined;
}

/**
 * Works in steps of a few milliseconds, and yields the cost so far after each: about the number of values read. The
 * state must not change meanwhile. Throws `bad-request` if a value cannot be stored.
 */
export function* hashValues(state: unknown, onSparse?: OnSparseArray): Generator<number, number> {
  const root: HashedObject = { hash: INITIAL_HASH, missingCount: 1, cyclicItems: undefined };
  const objects: HashedObject[] = [];
  const parents: HashedObject[] = [];
  let current = root;
  let cost = 0;
  let yieldedCost = 0;
  for (const token of generateTokens(state, 'state', onSparse)) {
    const isTagged = typeof token === 'object' && token !== null;
    const content = isTagged ? token[1] : token;
    const itemsPerSize = isTagged ? ITEMS_BY_TAG[token[0]] : undefined;
    if (isTagged && token[0] === 'ref') addObject(current, objects[Number(content)] ?? root);
    else if (itemsPerSize === undefined) addItem(current, hashToken(token));
    else {
      parents.push(current);
      current = {
        hash: hashToken(token),
        missingCount: itemsPerSize && itemsPerSize * Number(content),
        cyclicItems: undefined,
      };
      objects.push(current);
    }
    while (current.missingCount === 0 && current !== root) {
      const parent = parents.pop() ?? root;
      addObject(parent, current);
      current = parent;
    }
    cost += getTokenCost(token);
    if (cost - yieldedCost < COST_PER_STEP) continue;
    yieldedCost = cost;
    yield cost;
  }
  return root.cyclicItems === undefined ? root.hash : hashCycles(objects);
}

export function getTokenCost(token: Token): number {
  const content = typeof token === 'object' && token !== null ? token[1] : token;
  return 1 + (typeof content === 'string' ? content.length / CHARACTERS_PER_COST : 0);
}

export function hashToken(token: Token): number {
  if (typeof token === 'string') return hashText(INITIAL_HASH, token);
  if (typeof token !== 'object' || token === null) return hashText(0, String(token));
  return hashText(hashText(1, token[0]), String(token[1]));
}

function addItem(parent: HashedObject, hash: number): void {
  parent.hash = hashInteger(parent.hash, hash);
  parent.missingCount--;
}

function addObject(parent: HashedObject, object: HashedObject): void {
  if (object.missingCount === 0 && object.cyclicItems === undefined) return addItem(parent, object.hash);
  parent.cyclicItems ??= [];
  parent.cyclicItems.push(object);
  addItem(parent, 0);
}

/** Counts equal objects once and in no order, so that it does not matter where a cycle is entered, or how often. */
function hashCycles(objects: readonly HashedObject[]): number {
  const hashes = new Set<number>();
  for (const { hash, cyclicItems } of objects)
    if (cyclicItems !== undefined) hashes.add(cyclicItems.reduce((mixed, item) => hashInteger(mixed, item.hash), hash));
  return [...hashes].reduce((sum, hash) => (sum + hash) >>> 0, 0);
}
