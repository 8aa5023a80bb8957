// The state of a defined machine in a snapshot: a flat list of tokens, in which each container is followed by its
// items. Unlike nested JSON, it can be written in slices, has no limit of depth, and keeps an object that is reachable
// by two paths as one object. See "Defined machines" in docs/internals/format.md.

import { Buffer } from 'node:buffer';
import { getErrorMessage, RaftError } from '../../lib/errors.ts';
import { classifyObject, formatSpecialNumber, isJsonNumber, type ObjectKind } from './value-json.ts';

/** A JSON primitive, stored as it is, or a tag with an argument, such as `["map",2]`. */
export type Token = string | number | boolean | null | readonly [tag: string, argument?: string | number | null];

/** An empty slot of an array, as in `new Array(3)`. It is not `undefined`: methods such as `forEach` skip it. */
const HOLE = Symbol('hole');

/** A `Map` has at most 2^24 entries, and a state may have more objects than that. */
const IDS_PER_MAP = 2 ** 23;

/** An error shows at most this many steps of a path, and this many characters of a key. */
const PATH_STEPS_MAX = 20;
const KEY_LENGTH_MAX = 60;

/** A container whose items are being read. The key and the value of a pair count as one item each. */
export interface Cursor {
  readonly container: object;
  readonly items: Iterator<unknown>;
  position: number;
}

/**
 * The state must not change until the last token is read. Throws `bad-request` if a value cannot be stored. The
 * message begins with the value's path, such as `state.jobs.get(7).run`.
 */
export function* generateTokens(state: unknown, rootName = 'state'): Generator<Token, void> {
  const ids = new ObjectIds();
  const stack: Cursor[] = [{ container: [state], items: [state].values(), position: -1 }];
  for (let cursor = stack.at(-1); cursor !== undefined; cursor = stack.at(-1)) {
    const { done, value } = cursor.items.next();
    cursor.position++;
    if (done === true) stack.pop();
    else if (typeof value === 'string' || typeof value === 'boolean' || value === null) yield value;
    else if (typeof value === 'number') yield isJsonNumber(value) ? value : ['number', formatSpecialNumber(value)];
    else if (typeof value === 'bigint') yield ['bigint', String(value)];
    else if (value === undefined) yield ['undefined'];
    else if (value === HOLE) yield ['hole'];
    else {
      const id = ids.findOrAdd(value);
      yield id === undefined ? openObject(value, classifyAt(value, rootName, stack), stack) : ['ref', id];
    }
  }
}

function classifyAt(value: NonNullable<unknown>, rootName: string, stack: readonly Cursor[]): ObjectKind {
  try {
    return classifyObject(value);
  } catch (error) {
    throw new RaftError('bad-request', `${formatPath(rootName, stack)}: ${getErrorMessage(error)}`, { cause: error });
  }
}

export function formatPath(rootName: string, stack: readonly Cursor[]): string {
  const steps = stack.slice(1).slice(-PATH_STEPS_MAX).map(formatStep);
  return `${rootName}${steps.length < stack.length - 1 ? '…' : ''}${steps.join('')}`;
}

function formatStep({ container, position }: Cursor): string {
  const kind = classifyObject(container);
  if (kind === 'array') return `[${position}]`;
  if (kind === 'set') return `.values()[${position}]`;
  const pair = Math.floor(position / 2);
  if (position % 2 === 0) return `.keys()[${pair}]`;
  const key = (kind === 'map' ? [...(container as Map<unknown, unknown>).keys()] : Object.keys(container))[pair];
  if (typeof key === 'object') return `.values()[${pair}]`;
  const name = String(key).length > KEY_LENGTH_MAX ? `${String(key).slice(0, KEY_LENGTH_MAX)}…` : String(key);
  if (kind === 'map') return `.get(${typeof key === 'string' ? JSON.stringify(name) : name})`;
  return /^[A-Za-z_$][\w$]*$/.test(name) ? `.${name}` : `[${JSON.stringify(name)}]`;
}

/** Numbers the objects in the order of their first appearance, from 0. */
class ObjectIds {
  readonly #maps: Map<unknown, number>[] = [];
  #count = 0;

  /** Returns the id of a known object. For a new object, assigns the next id and returns undefined. */
  findOrAdd(object: unknown): number | undefined {
    for (const map of this.#maps) {
      const id = map.get(object);
      if (id !== undefined) return id;
    }
    if (this.#count % IDS_PER_MAP === 0) this.#maps.push(new Map());
    this.#maps.at(-1)?.set(object, this.#count++);
    return undefined;
  }
}

/** Returns the token of an object, and pushes the items of a container on `stack`. */
export function openObject(value: object, kind: ObjectKind, stack: Cursor[]): Token {
  switch (kind) {
    case 'date':
      return [kind, (value as Date).toJSON()];
    case 'bytes':
    case 'buffer':
      return [kind, Buffer.from(value as Uint8Array).toString('base64')];
    case 'array':
      stack.push({ container: value, items: generateSlots(value as unknown[]), position: -1 });
      return [kind, (value as unknown[]).length];
    case 'set':
      stack.push({ container: value, items: (value as Set<unknown>).values(), position: -1 });
      return [kind, (value as Set<unknown>).size];
    case 'map':
      stack.push({ container: value, items: generateKeysAndValues(value as Map<unknown, unknown>), position: -1 });
      return [kind, (value as Map<unknown, unknown>).size];
    case 'object':
    case 'dictionary': {
      const keys = Object.keys(value);
      stack.push({ container: value, items: generateProperties(value, keys), position: -1 });
      return [kind, keys.length];
    }
  }
}

function* generateSlots(array: readonly unknown[]): Generator<unknown> {
  for (let position = 0; position < array.length; position++) yield position in array ? array[position] : HOLE;
}

function* generateKeysAndValues(map: ReadonlyMap<unknown, unknown>): Generator<unknown> {
  for (const [key, value] of map) {
    yield key;
    yield value;
  }
}

function* generateProperties(object: object, keys: readonly string[]): Generator<unknown> {
  for (const key of keys) {
    yield key;
    yield Reflect.get(object, key);
  }
}

/** A container that still lacks items. The key and the value of a pair count as one item each. */
interface OpenContainer {
  missingCount: number;
  add(item: unknown): void;
}

/** Throws `damaged` unless the tokens are exactly one value. */
export function buildState(tokens: Iterable<Token>): unknown {
  const root: unknown[] = [];
  const objects: unknown[] = [];
  const stack: OpenContainer[] = [{ missingCount: 1, add: (state) => root.push(state) }];
  for (const token of tokens) {
    const parent = stack.at(-1);
    if (parent === undefined) throw createDamagedStateError('it continues after its end');
    if (--parent.missingCount === 0) stack.pop();
    parent.add(typeof token === 'object' && token !== null ? buildValue(token, objects, stack) : token);
  }
  if (stack.length > 0) throw createDamagedStateError('it is incomplete');
  return root[0];
}

function buildValue([tag, argument]: Extract<Token, object>, objects: unknown[], stack: OpenContainer[]): unknown {
  const register = (object: object, missingCount = 0, add: OpenContainer['add'] = () => {}) => {
    objects.push(object);
    if (missingCount > 0) stack.push({ missingCount, add });
    return object;
  };
  switch (tag) {
    case 'number':
      return Number(argument);
    case 'bigint':
      return BigInt(String(argument));
    case 'undefined':
      return undefined;
    case 'hole':
      return HOLE;
    case 'ref':
      return objects[Number(argument)];
    case 'date':
      return register(new Date(argument ?? Number.NaN));
    case 'bytes':
      return register(Uint8Array.from(Buffer.from(String(argument), 'base64')));
    case 'buffer':
      return register(Buffer.from(String(argument), 'base64'));
    case 'array': {
      const array: unknown[] = [];
      return register(array, Number(argument), (item) => (item === HOLE ? array.length++ : array.push(item)));
    }
    case 'set': {
      const set = new Set();
      return register(set, Number(argument), (item) => set.add(item));
    }
    case 'map': {
      const map = new Map();
      const addToMap = pairUp((key, value) => map.set(key, value));
      return register(map, 2 * Number(argument), addToMap);
    }
    case 'object':
    case 'dictionary': {
      // A dictionary is an object without a prototype.
      const object = tag === 'object' ? {} : Object.create(null);
      const addToObject = pairUp((key, value) => setOwnProperty(object, String(key), value));
      return register(object, 2 * Number(argument), addToObject);
    }
    default:
      throw createDamagedStateError(`it has the unknown tag "${tag}"`);
  }
}

/** Returns a function that receives keys and values alternately, and calls `addPair` for each pair. */
function pairUp(addPair: (key: unknown, value: unknown) => void): OpenContainer['add'] {
  let key: unknown;
  let hasKey = false;
  return (item) => {
    if (hasKey) addPair(key, item);
    key = item;
    hasKey = !hasKey;
  };
}

function setOwnProperty(object: Record<string, unknown>, key: string, value: unknown): void {
  // An assignment to `__proto__` would change the prototype instead.
  if (key !== '__proto__') object[key] = value;
  else Object.defineProperty(object, key, { value, writable: true, enumerable: true, configurable: true });
}

export function createDamagedStateError(reason: string): RaftError {
  return new RaftError('damaged', `The state in the snapshot is damaged: ${reason}.`);
}
