// The state of a defined machine in a snapshot: a flat list of tokens, in which each container is followed by its
// items. Unlike nested JSON, it can be written in slices, has no limit of depth, and keeps an object that is reachable
// by two paths as one object. See "Defined machines" in docs/internals/format.md.

import { Buffer } from 'node:buffer';
import { getErrorMessage, RaftError } from '../../lib/errors.ts';
import { estimateHoles, HOLES_MAX, type OnSparseArray } from './sparse-arrays.ts';
import { classifyObject, formatSpecialNumber, isJsonNumber, type ObjectKind } from './value-json.ts';

/** A JSON primitive, stored as it is, or a tag with an argument, such as `["map",2]`. */
export type Token = string | number | boolean | null | readonly [tag: string, argument?: string | number | null];

/** An empty slot of an array, as in `new Array(3)`. It is not `undefined`: methods such as `forEach` skip it. */
export const HOLE = Symbol('hole');

/** A `Map` has at most 2^24 entries, and a state may have more objects than that. */
const IDS_PER_MAP = 2 ** 23;

/** An error shows at most this many steps of a path, and this many characters of a key. */
const PATH_STEPS_MAX = 20;
const KEY_LENGTH_MAX = 60;

/** What `Cursor.readNext` returns after the last item. */
export const END = Symbol('end');

/** Reads the items of a container. The key and the value of a pair count as one item each. */
export class Cursor {
  readonly container: object;
  /** The position of the item that was read last. */
  position = -1;
  /** The number of items, or of pairs. */
  readonly size: number;
  readonly #keys: readonly string[] | undefined;
  readonly #items: Iterator<unknown> | undefined;
  readonly #values: Iterator<unknown> | undefined;

  constructor(container: object, kind: 'array' | 'set' | 'map' | 'object' | 'dictionary') {
    this.container = container;
    if (kind === 'array') this.size = (container as unknown[]).length;
    else if (kind === 'set' || kind === 'map') {
      const collection = container as Set<unknown> | Map<unknown, unknown>;
      this.#items = collection.keys();
      this.#values = kind === 'map' ? collection.values() : undefined;
      this.size = collection.size;
    } else {
      this.#keys = Object.keys(container);
      this.size = this.#keys.length;
    }
  }

  readNext(): unknown {
    const position = ++this.position;
    if (this.#keys !== undefined) {
      const key = this.#keys[position >>> 1];
      if (key === undefined) return END;
      return position % 2 === 0 ? key : (this.container as Record<string, unknown>)[key];
    }
    if (this.#items !== undefined) {
      const next = (position % 2 === 1 ? (this.#values ?? this.#items) : this.#items).next();
      return next.done === true ? END : next.value;
    }
    if (position >= this.size) return END;
    return position in this.container ? (this.container as unknown[])[position] : HOLE;
  }
}

/**
 * The state must not change until the last token is read. Throws `bad-request` if a value cannot be stored. The
 * message begins with the value's path, such as `state.jobs.get(7).run`. Calls `onSparse` before it reads the array
 * with which the holes of the state become too many.
 */
export function* generateTokens(state: unknown, rootName = 'state', onSparse?: OnSparseArray): Generator<Token, void> {
  const ids = new ObjectIds();
  let holesLeft = HOLES_MAX;
  const stack: Cursor[] = [new Cursor([state], 'array')];
  for (let cursor = stack.at(-1); cursor !== undefined; cursor = stack.at(-1)) {
    const value = cursor.readNext();
    if (value === END) stack.pop();
    else if (typeof value === 'string' || typeof value === 'boolean' || value === null) yield value;
    else if (typeof value === 'number') yield isJsonNumber(value) ? value : ['number', formatSpecialNumber(value)];
    else if (typeof value === 'bigint') yield ['bigint', String(value)];
    else if (value === undefined) yield ['undefined'];
    else if (value === HOLE) yield ['hole'];
    else {
      const id = ids.findOrAdd(value);
      if (id === undefined && holesLeft > 0 && Array.isArray(value)) {
        holesLeft -= estimateHoles(value);
        if (holesLeft <= 0) onSparse?.(formatPath(rootName, stack));
      }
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
  if (kind === 'date') return [kind, (value as Date).toJSON()];
  if (kind === 'bytes' || kind === 'buffer') return [kind, Buffer.from(value as Uint8Array).toString('base64')];
  const cursor = new Cursor(value, kind);
  stack.push(cursor);
  return [kind, cursor.size];
}
