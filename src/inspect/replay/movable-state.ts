import { assert } from '../../lib/assert.ts';
import {
  STATE_CHANGES_BYTES_MAX,
  STATE_CHANGES_KEPT_MAX,
  STATE_ITEMS_SHOWN_MAX,
  STATE_TEXT_CHARACTERS_MAX,
} from '../../lib/limits.ts';
import { SortedKeys } from '../../lib/sorted-keys.ts';
import { sum } from '../../lib/sum.ts';
import type { ReplayedChange } from './replay.ts';

/** A key and its value. Long texts are cut. */
export interface StateItem {
  readonly key: string;
  readonly value: string;
}

export interface StateExcerpt {
  readonly keyCount: number;
  /** The changes by the entry itself. */
  readonly changes: readonly ReplayedChange[];
  /** All keys in order. If there are too many, they start at the first changed key. */
  readonly items: readonly StateItem[];
}

/** A change that can be undone. */
interface Change {
  readonly index: bigint;
  readonly key: string;
  readonly before: string | null;
  readonly after: string | null;
}

/**
 * The memory for a key besides its texts, in bytes. Keys are in several maps here and in the replay. Measured: up to
 * 339 bytes in all for short keys, and up to 430 for keys and values of 20 characters.
 */
const KEY_BYTES = 370;

/** The memory for a change besides its texts, in bytes. */
const CHANGE_BYTES = 64;

/**
 * A key-value state that can undo and redo its last changes, up to `STATE_CHANGES_KEPT_MAX` and
 * `STATE_CHANGES_BYTES_MAX`.
 */
export class MovableState {
  readonly #values = new Map<string, string>();
  readonly #keys = new SortedKeys();
  readonly #changes: Change[] = [];
  /** The number of changes that are applied. The others were undone. */
  #done = 0;
  /** The position of the first change that is kept. Older ones are removed many at a time. */
  #first = 0;
  #changesBytes = 0;
  #bytes = 0;
  #oldestIndex = 0n;

  /** The lowest index whose state can be restored. */
  get oldestIndex(): bigint {
    return this.#oldestIndex;
  }

  /** An estimate of the memory for the state. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Begins with the values after an index. Earlier states are not known. */
  begin(index: bigint, values: ReadonlyMap<string, string>): void {
    this.#oldestIndex = index;
    for (const [key, value] of values) this.#set(key, value);
  }

  /** Applies a new change, which must be the latest one. */
  push(index: bigint, { key, before, after }: ReplayedChange): void {
    this.moveTo(index);
    assert((this.#changes.at(-1)?.index ?? 0n) <= index, `The change of entry ${index} comes late`);
    const change = { index, key, before, after };
    this.#changes.push(change);
    this.#changesBytes += bytesOf(change);
    this.#set(key, after);
    this.#done++;
    this.#dropOldest();
  }

  /** Undoes or redoes changes to get the state after an index. */
  moveTo(index: bigint): void {
    assert(index >= this.#oldestIndex, `The changes before ${this.#oldestIndex} are not kept`);
    for (let next = this.#changes[this.#done]; next !== undefined && next.index <= index; ) {
      this.#set(next.key, next.after);
      this.#done++;
      next = this.#changes[this.#done];
    }
    for (let last = this.#last(); last !== undefined && last.index > index; last = this.#last()) {
      this.#set(last.key, last.before);
      this.#done--;
    }
  }

  /** Describes the current state. `index` is that of the selected entry. */
  excerpt(index: bigint): StateExcerpt {
    let start = this.#done;
    while (start > this.#first && this.#changes[start - 1]?.index === index) start--;
    const changes = this.#changes.slice(start, this.#done);
    const [change] = changes;
    const keyCount = this.#values.size;
    const items: StateItem[] = [];
    const from = change === undefined || keyCount <= STATE_ITEMS_SHOWN_MAX ? '' : change.key;
    for (const key of this.#keys.from(from)) {
      if (items.length === STATE_ITEMS_SHOWN_MAX) break;
      items.push({ key: cut(key), value: cut(this.#values.get(key) ?? '') });
    }
    return { keyCount, changes: changes.map(cutChange), items };
  }

  #last(): Change | undefined {
    return this.#done > this.#first ? this.#changes[this.#done - 1] : undefined;
  }

  #set(key: string, value: string | null): void {
    const former = this.#values.get(key);
    if (former !== undefined) this.#bytes -= KEY_BYTES + textBytes(key, former);
    if (value === null) {
      if (this.#values.delete(key)) this.#keys.remove(key);
      return;
    }
    if (former === undefined) this.#keys.add(key);
    this.#values.set(key, value);
    this.#bytes += KEY_BYTES + textBytes(key, value);
  }

  #dropOldest(): void {
    const { length } = this.#changes;
    while (
      length - this.#first > STATE_CHANGES_KEPT_MAX ||
      (this.#changesBytes > STATE_CHANGES_BYTES_MAX && this.#first < length)
    ) {
      const oldest = this.#changes[this.#first];
      if (oldest === undefined) return;
      this.#oldestIndex = oldest.index;
      this.#changesBytes -= bytesOf(oldest);
      this.#first++;
    }
    // Removing one change at a time from the front of an array would be slow.
    if (this.#first <= STATE_CHANGES_KEPT_MAX) return;
    this.#changes.splice(0, this.#first);
    this.#done -= this.#first;
    this.#first = 0;
  }
}

function bytesOf({ key, before, after }: Change): number {
  return CHANGE_BYTES + textBytes(key, before ?? '', after ?? '');
}

/** A UTF-16 unit takes at most two bytes. */
function textBytes(...texts: readonly string[]): number {
  return 2 * sum(texts.map(({ length }) => length));
}

function cutChange({ key, before, after }: Change): ReplayedChange {
  return { key: cut(key), before: cutOrNull(before), after: cutOrNull(after) };
}

function cutOrNull(text: string | null): string | null {
  return text === null ? null : cut(text);
}

function cut(text: string): string {
  return text.slice(0, STATE_TEXT_CHARACTERS_MAX);
}
