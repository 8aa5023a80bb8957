import { assert } from '../../../lib/assert.ts';
import {
  STATE_CHANGES_BYTES_MAX,
  STATE_CHANGES_KEPT_MAX,
  STATE_ITEMS_SHOWN_MAX,
  STATE_TEXT_CHARACTERS_MAX,
} from '../../../lib/limits.ts';
import { sum } from '../../../lib/math.ts';
import { SortedKeys } from '../../../lib/sorted-keys.ts';
import type { ReplayedChange } from './replay.ts';

/** A key and its value, truncated for display. */
export interface StateItem {
  readonly key: string;
  readonly value: string;
}

/** The part of a state that the inspector shows for one entry. */
export interface StateExcerpt {
  readonly keyCount: number;
  /** The changes that the selected entry made. */
  readonly changes: readonly ReplayedChange[];
  /** The keys in sorted order. If not all fit, the list starts at the first changed key. */
  readonly items: readonly StateItem[];
}

interface UndoRecord extends ReplayedChange {
  readonly index: bigint;
}

/**
 * The estimated memory per key, excluding its strings. It is large because each key is in several maps, here and in
 * the replay. Measured totals: up to 339 bytes for short keys, and up to 430 for keys and values of 20 characters.
 */
const KEY_OVERHEAD_BYTES = 370;

/** The memory used per change, excluding its strings. */
const CHANGE_OVERHEAD_BYTES = 64;

/** A key-value state that can undo and redo a bounded number of its most recent changes. */
export class UndoableState {
  readonly #values = new Map<string, string>();
  readonly #keys = new SortedKeys();
  readonly #undoRecords: UndoRecord[] = [];
  /** The number of applied changes in `#undoRecords`. The later ones have been undone. */
  #appliedCount = 0;
  /** How many of the first `#undoRecords` exceed the limits and can no longer be undone. They are removed in bulk. */
  #droppedCount = 0;
  #changesBytes = 0;
  #stateBytes = 0;
  #oldestIndex = 0n;

  get oldestRestorableIndex(): bigint {
    return this.#oldestIndex;
  }

  get estimatedBytes(): number {
    return this.#stateBytes;
  }

  /** Sets the initial state: the values after entry `index`. Earlier states cannot be restored. */
  initialize(index: bigint, values: ReadonlyMap<string, string>): void {
    this.#oldestIndex = index;
    this.#stateBytes = 0;
    for (const [key, value] of values) this.#setOrDelete(key, value);
  }

  /** Counts only the memory of a change. No state is known until `initialize`, which must not have been called yet. */
  skipChange({ key, before, after }: ReplayedChange): void {
    if (before !== null) this.#stateBytes -= KEY_OVERHEAD_BYTES + estimateTextBytes(key, before);
    if (after !== null) this.#stateBytes += KEY_OVERHEAD_BYTES + estimateTextBytes(key, after);
  }

  /** Applies a new change. Its index must not be lower than that of any earlier change. */
  applyChange(index: bigint, { key, before, after }: ReplayedChange): void {
    this.moveTo(index);
    assert((this.#undoRecords.at(-1)?.index ?? 0n) <= index, `The change of entry ${index} comes late`);
    const change = { index, key, before, after };
    this.#undoRecords.push(change);
    this.#changesBytes += estimateChangeBytes(change);
    this.#setOrDelete(key, after);
    this.#appliedCount++;
    this.#dropOldest();
  }

  /** Undoes or redoes changes to reach the state after entry `index`. */
  moveTo(index: bigint): void {
    assert(index >= this.#oldestIndex, `The changes before ${this.#oldestIndex} are not kept`);
    for (let next = this.#undoRecords[this.#appliedCount]; next !== undefined && next.index <= index;) {
      this.#setOrDelete(next.key, next.after);
      this.#appliedCount++;
      next = this.#undoRecords[this.#appliedCount];
    }
    for (let last = this.#findLastApplied(); last !== undefined && last.index > index; last = this.#findLastApplied()) {
      this.#setOrDelete(last.key, last.before);
      this.#appliedCount--;
    }
  }

  buildExcerpt(index: bigint): StateExcerpt {
    let start = this.#appliedCount;
    while (start > this.#droppedCount && this.#undoRecords[start - 1]?.index === index) start--;
    const changes = this.#undoRecords.slice(start, this.#appliedCount);
    const [firstChange] = changes;
    const keyCount = this.#values.size;
    const items: StateItem[] = [];
    const firstKey = firstChange === undefined || keyCount <= STATE_ITEMS_SHOWN_MAX ? '' : firstChange.key;
    for (const key of this.#keys.iterateFrom(firstKey)) {
      if (items.length === STATE_ITEMS_SHOWN_MAX) break;
      items.push({ key: truncateForDisplay(key), value: truncateForDisplay(this.#values.get(key) ?? '') });
    }
    return { keyCount, changes: changes.map(truncateChange), items };
  }

  #findLastApplied(): UndoRecord | undefined {
    return this.#appliedCount > this.#droppedCount ? this.#undoRecords[this.#appliedCount - 1] : undefined;
  }

  #setOrDelete(key: string, value: string | null): void {
    const oldValue = this.#values.get(key);
    if (oldValue !== undefined) this.#stateBytes -= KEY_OVERHEAD_BYTES + estimateTextBytes(key, oldValue);
    if (value === null) {
      if (this.#values.delete(key)) this.#keys.remove(key);
      return;
    }
    if (oldValue === undefined) this.#keys.add(key);
    this.#values.set(key, value);
    this.#stateBytes += KEY_OVERHEAD_BYTES + estimateTextBytes(key, value);
  }

  #dropOldest(): void {
    const { length: changeCount } = this.#undoRecords;
    while (
      changeCount - this.#droppedCount > STATE_CHANGES_KEPT_MAX ||
      (this.#changesBytes > STATE_CHANGES_BYTES_MAX && this.#droppedCount < changeCount)
    ) {
      const oldest = this.#undoRecords[this.#droppedCount];
      if (oldest === undefined) return;
      this.#oldestIndex = oldest.index;
      this.#changesBytes -= estimateChangeBytes(oldest);
      this.#droppedCount++;
    }
    // Removing one change at a time from the front of an array would be slow.
    if (this.#droppedCount <= STATE_CHANGES_KEPT_MAX) return;
    this.#undoRecords.splice(0, this.#droppedCount);
    this.#appliedCount -= this.#droppedCount;
    this.#droppedCount = 0;
  }
}

function estimateChangeBytes({ key, before, after }: UndoRecord): number {
  return CHANGE_OVERHEAD_BYTES + estimateTextBytes(key, before ?? '', after ?? '');
}

/** Estimates the memory use of strings, at two bytes per UTF-16 code unit. */
function estimateTextBytes(...texts: readonly string[]): number {
  return 2 * sum(texts.map(({ length }) => length));
}

function truncateChange({ key, before, after }: UndoRecord): ReplayedChange {
  return {
    key: truncateForDisplay(key),
    before: before && truncateForDisplay(before),
    after: after && truncateForDisplay(after),
  };
}

function truncateForDisplay(text: string): string {
  return text.slice(0, STATE_TEXT_CHARACTERS_MAX);
}
