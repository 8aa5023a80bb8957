// The state of a defined machine in a snapshot: a flat list of tokens, in which each container is followed by its
// items. Unlike nested JSON, it can be written in slices, has no limit of depth, and keeps an object that is reachable
// by two paths as one object. See "Defined machines" in docs/internals/format.md.

import { Buffer } from 'node:buffer';
import { getErrorMessage, RaftError } from '../../lib/errors.ts';
import type { StateSize } from '../../raft/machine-service.ts';
import { estimateHoles, HOLES_MAX, type OnSparseArray } from './sparse-arrays.ts';
import { classifyObject, formatSpecialNumber, isJsonNumber, type ObjectKind } from './value-json.ts';

/** A JSON primitive, stored as it is, or a tag with an argument, such as `["map",2]`. */
export type Token = string | number | boolean | null | readonly [tag: string, argument?: string | number | null];

/** An empty slot of an array, as in `new Array(3)`. It is not `undefined`: methods such as `forEach` skip it. */
export const HOLE = Symbol('hole');

/** A `Map` has at most 2^24 entries, and a state may have more objects than that. */
const IDS_PER_MAP = 2 ** 23;

/** A step of this many values takes a few milliseconds at most. A state that needs only one counts as small. */
export const VALUES_PER_STEP = 10_000;
const CHARACTERS_PER_VALUE = 64;

/** About what a value takes on the heap, apart from its text. */
export const BYTES_PER_VALUE = 12;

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

export interface ReadListeners {
  /** Called before the array is read with which the holes of the state become too many. */
  readonly onSparse?: OnSparseArray | undefined;
  readonly onStep?: ((size: StateSize) => void) | undefined;
}

/** Reads the tokens of a state in steps. The state must not change until the last one. */
export class TokenReader implements StateSize {
  /** The number of values read so far. Long text counts as several. */
  cost = 0;
  bytes = 0;
  readonly #ids = new ObjectIds();
  readonly #stack: Cursor[];
  readonly #listeners: ReadListeners;
  readonly #rootName: string;
  #holesLeft = HOLES_MAX;

  constructor(state: unknown, listeners: ReadListeners = {}, rootName = 'state') {
    this.#stack = [new Cursor([state], 'array')];
    this.#listeners = listeners;
    this.#rootName = rootName;
  }

  get objectCount(): number {
    return this.#ids.count;
  }

  get isDone(): boolean {
    return this.#stack.length === 0;
  }

  /** Throws `bad-request` if a value cannot be stored. The message begins with its path, such as `state.jobs[7]`. */
  readStep(valuesMax = VALUES_PER_STEP): Token[] {
    const stack = this.#stack;
    const tokens: Token[] = [];
    let textLength = 0;
    while (stack.length > 0 && tokens.length + textLength / CHARACTERS_PER_VALUE <= valuesMax) {
      const value = (stack[stack.length - 1] as Cursor).readNext();
      if (value === END) stack.pop();
      else {
        const token = typeof value === 'string' ? value : this.#toToken(value);
        tokens.push(token);
        textLength += getTextLength(token);
      }
    }
    this.cost += tokens.length + textLength / CHARACTERS_PER_VALUE;
    this.bytes += tokens.length * BYTES_PER_VALUE + textLength;
    this.#listeners.onStep?.(this);
    return tokens;
  }

  /** Lists the objects of a small state, once it has been read. */
  listObjects(): object[] {
    return [...this.#ids.newest.keys()];
  }

  #toToken(value: unknown): Token {
    if (typeof value === 'number') return isJsonNumber(value) ? value : ['number', formatSpecialNumber(value)];
    if (typeof value === 'boolean' || value === null) return value;
    if (typeof value === 'bigint') return ['bigint', String(value)];
    if (value === undefined) return ['undefined'];
    if (value === HOLE) return ['hole'];
    const id = this.#ids.findOrAdd(value);
    if (id !== undefined) return ['ref', id];
    if (this.#holesLeft > 0 && Array.isArray(value)) {
      this.#holesLeft -= estimateHoles(value);
      if (this.#holesLeft <= 0) this.#listeners.onSparse?.(formatPath(this.#rootName, this.#stack));
    }
    return openObject(value, classifyAt(value, this.#rootName, this.#stack), this.#stack);
  }
}

export function getTextLength(token: Token): number {
  const content = typeof token === 'object' && token !== null ? token[1] : token;
  return typeof content === 'string' ? content.length : 0;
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
  readonly #fullMaps: Map<object, number>[] = [];
  newest = new Map<object, number>();
  count = 0;

  /** Returns the id of a known object. For a new object, assigns the next id and returns undefined. */
  findOrAdd(object: object): number | undefined {
    for (const map of this.#fullMaps) if (map.has(object)) return map.get(object);
    const id = this.newest.getOrInsert(object, this.count);
    if (id < this.count) return id;
    if (++this.count % IDS_PER_MAP > 0) return undefined;
    this.#fullMaps.push(this.newest);
    this.newest = new Map();
    return undefined;
  }
}

/** Returns the token of an object, and pushes the items of a container on `stack`. */
export function openObject(value: object, kind: ObjectKind, stack: Cursor[]): Token {
  if (kind === 'date') return [kind, Number.isNaN((value as Date).getTime()) ? null : (value as Date).toISOString()];
  if (kind === 'bytes' || kind === 'buffer') return [kind, Buffer.from(value as Uint8Array).toString('base64')];
  const cursor = new Cursor(value, kind);
  stack.push(cursor);
  return [kind, cursor.size];
}
