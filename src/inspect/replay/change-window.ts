import { RaftError } from '../../lib/errors.ts';

/** Memory for the changes around an entry, as many before it as behind it. */
const SIDE_BYTES_MAX = 48 * 1024 * 1024;

/** Memory for the changes outside: of each key, the last one before them and the first one behind them. */
const OUTSIDE_BYTES_MAX = 96 * 1024 * 1024;

/** What a change takes besides its values, about. */
const CHANGE_BYTES = 400;

/** Removing one change at a time from the front of a long array would be slow. */
const DROPPED_MAX = 4096;

export interface NotedChange<Item> {
  readonly key: string;
  readonly index: bigint;
  readonly item: Item;
  /** The length of its values. */
  readonly valueBytes: number;
  /** It was only attempted, so it is no neighbour of others. */
  readonly isRefused?: boolean;
  /** Only if keys that no entry has shown are changed together: whether this is one of them. */
  readonly covers?: ((key: string) => boolean) | undefined;
}

/** A change, and the one before it of the same key. */
class Link<Item> {
  readonly index: bigint;
  readonly isRefused: boolean;
  readonly item: Item;
  readonly bytes: number;
  previous: Link<Item> | undefined;

  constructor(change: NotedChange<Item>, previous: Link<Item> | undefined) {
    this.index = change.index;
    this.isRefused = change.isRefused === true;
    this.item = change.item;
    this.bytes = CHANGE_BYTES + change.valueBytes;
    this.previous = previous;
  }
}

/** What happened to a key at an entry, and around it. */
export interface Surroundings<Item> {
  readonly change: Item | undefined;
  readonly previous: Item | undefined;
  readonly next: Item | undefined;
}

/** The changes of all keys close to an entry, with the neighbours of each, in bounded memory. */
export class ChangeWindow<Item> {
  readonly #sideBytesMax: number;
  #near: bigint;
  #from = 0n;
  #to: bigint | undefined;
  readonly #last = new Map<string, Link<Item>>();
  readonly #covering: NotedChange<Item>[] = [];
  readonly #inside: Link<Item>[] = [];
  /** The position of the first one that is inside. */
  #first = 0;
  #insideBytes = 0;
  #outsideBytes = 0;

  constructor(near: bigint, sideBytesMax: number = SIDE_BYTES_MAX) {
    this.#near = near;
    this.#sideBytesMax = sideBytesMax;
  }

  /** Whether what happened at an entry is known, once the log has been read up to it. */
  has(index: bigint): boolean {
    return index >= this.#from && (this.#to === undefined || index <= this.#to);
  }

  /** Behind this window, only the next change of each key is kept. */
  get isFull(): boolean {
    return this.#to !== undefined;
  }

  /** Another entry is wanted, which was not read yet. */
  moveTo(near: bigint): void {
    if (near > this.#near) this.#near = near;
  }

  /** In the order of their indexes. Errors: `too-large` if there are too many keys. */
  add(change: NotedChange<Item>): void {
    const { key, index, covers } = change;
    if (covers !== undefined) {
      this.#covering.push(change);
      return this.#addOutside(CHANGE_BYTES);
    }
    const previous = this.#last.get(key);
    const isBehind = this.#isBehind(change);
    if (isBehind && (change.isRefused === true || this.#isBehind(previous))) return;
    const link = new Link(change, previous);
    this.#last.set(key, link);
    if (isBehind) return this.#addOutside(link.bytes);
    this.#inside.push(link);
    this.#insideBytes += link.bytes;
    if (index <= this.#near) while (this.#insideBytes > this.#sideBytesMax && this.#dropFirst());
    else if (this.#insideBytes > 2 * this.#sideBytesMax) this.#to ??= index;
  }

  around(key: string, index: bigint): Surroundings<Item> {
    let [change, previous, next]: (Pick<Link<Item>, 'index' | 'item'> | undefined)[] = [];
    for (let link = this.#last.get(key); link !== undefined && previous === undefined; link = link.previous) {
      if (link.index === index) change ??= link;
      else if (link.isRefused) continue;
      else if (link.index > index) next = link;
      else previous = link;
    }
    for (const other of this.#covering) {
      if (other.covers?.(key) !== true) continue;
      if (other.index === index) change ??= other;
      else if (other.index < index && other.index > (previous?.index ?? 0n)) previous = other;
      else if (other.index > index && (next === undefined || other.index < next.index)) next = other;
    }
    return { change: change?.item, previous: previous?.item, next: next?.item };
  }

  /** The last change of a key so far. Undefined if it is behind the window, where later ones are not kept. */
  lastOf(key: string): Item | undefined {
    let link = this.#last.get(key);
    while (link?.isRefused) link = link.previous;
    return this.#isBehind(link) ? undefined : link?.item;
  }

  #isBehind(change: { readonly index: bigint } | undefined): boolean {
    return change !== undefined && this.#to !== undefined && change.index > this.#to;
  }

  /** The first change leaves the window. It stays as the last one before it, in place of the former one. */
  #dropFirst(): boolean {
    const link = this.#inside[this.#first];
    if (link === undefined || this.#first === this.#inside.length - 1) return false;
    this.#first++;
    this.#from = link.index + 1n;
    this.#insideBytes -= link.bytes;
    // Nobody asks for an earlier attempt that was refused.
    while (link.previous?.isRefused) link.previous = link.previous.previous;
    if (!link.isRefused) {
      this.#outsideBytes -= link.previous?.bytes ?? 0;
      link.previous = undefined;
      this.#addOutside(link.bytes);
    }
    if (this.#first >= DROPPED_MAX) {
      this.#inside.splice(0, this.#first);
      this.#first = 0;
    }
    return true;
  }

  #addOutside(bytes: number): void {
    this.#outsideBytes += bytes;
    if (this.#outsideBytes > OUTSIDE_BYTES_MAX)
      throw new RaftError('too-large', 'The log has too many keys to keep a change of each.');
  }
}
