import { assert } from '../../lib/assert.ts';
import {
  HISTORY_BYTES_MAX,
  HISTORY_CHANGES_MAX,
  HISTORY_PAGE_BYTES_MAX,
  HISTORY_PAGE_CHANGES_MAX,
} from '../../lib/limits.ts';
import { INDEX_ZERO, type LogIndex, logIndex } from '../model/brands.ts';
import type { Change, ChangeHistory, ChangePage, ChangeSelector } from '../state-machine.ts';

/** Limits of the history, and of one page of it. */
export interface HistoryLimits {
  readonly changesMax: number;
  readonly bytesMax: number;
  readonly pageChangesMax: number;
  readonly pageBytesMax: number;
}

const DEFAULT_LIMITS: HistoryLimits = {
  changesMax: HISTORY_CHANGES_MAX,
  bytesMax: HISTORY_BYTES_MAX,
  pageChangesMax: HISTORY_PAGE_CHANGES_MAX,
  pageBytesMax: HISTORY_PAGE_BYTES_MAX,
};

/**
 * Recent changes of the key-value machine, in a ring buffer. It starts at index 1, or after the snapshot from which the
 * machine was restored.
 */
export class KvHistory implements ChangeHistory {
  readonly #limits: HistoryLimits;
  /** The ring buffer. It grows to `changesMax` items, then wraps around. */
  readonly #slots: (Change | undefined)[] = [];
  /** `bytesOf` each slot. The oldest changes are no longer in the processor's cache, so to read them takes long. */
  readonly #sizes: number[] = [];
  /** The position of the oldest change. */
  #head = 0;
  #count = 0;
  #bytes = 0;
  /** The last change that is no longer here, or the snapshot from which the machine was restored. */
  #before: { readonly index: LogIndex } = { index: INDEX_ZERO };

  constructor(limits: Partial<HistoryLimits> = {}) {
    this.#limits = { ...DEFAULT_LIMITS, ...limits };
  }

  get oldestIndex(): LogIndex {
    return logIndex(this.#before.index + 1);
  }

  /** Adds a change. Its index must not be lower than any other. */
  add(change: Change): void {
    assert(change.index >= (this.#at(this.#count - 1)?.index ?? 0), 'A change comes late:', change.index);
    if (this.#count === this.#limits.changesMax) this.#dropOldest();
    const slot = (this.#head + this.#count) % this.#limits.changesMax;
    const bytes = bytesOf(change);
    this.#slots[slot] = change;
    this.#sizes[slot] = bytes;
    this.#count++;
    this.#bytes += bytes;
    // This drops even the new change if it alone exceeds the limit.
    while (this.#bytes > this.#limits.bytesMax) this.#dropOldest();
  }

  /** Clears the history after the state was replaced with a snapshot taken at `index`, which has no earlier changes. */
  beginAfter(index: LogIndex): void {
    this.#slots.length = 0;
    this.#head = 0;
    this.#count = 0;
    this.#bytes = 0;
    this.#before = { index };
  }

  read(from: LogIndex, selector: ChangeSelector): ChangePage {
    const { pageChangesMax, pageBytesMax } = this.#limits;
    const changes: Change[] = [];
    const start = this.#positionOf(from);
    let bytes = 0;
    for (let position = start; position < this.#count; position++) {
      const change = this.#at(position);
      if (change === undefined) break;
      const isFull = position - start >= pageChangesMax || bytes >= pageBytesMax;
      if (isFull && change.index !== this.#at(position - 1)?.index) return { changes, next: change.index };
      if (!isSelected(change, selector)) continue;
      changes.push(change);
      bytes += bytesOf(change);
    }
    return { changes, next: undefined };
  }

  #at(position: number): Change | undefined {
    return position < 0 ? undefined : this.#slots[(this.#head + position) % this.#limits.changesMax];
  }

  #dropOldest(): void {
    const oldest = this.#at(0);
    assert(oldest !== undefined && this.#count > 0, 'The history has nothing to drop');
    this.#before = oldest;
    // Otherwise its value would stay in memory until the buffer wraps around.
    this.#slots[this.#head] = undefined;
    this.#bytes -= this.#sizes[this.#head] ?? 0;
    this.#head = (this.#head + 1) % this.#limits.changesMax;
    this.#count--;
  }

  /** The position of the first change at or after `from`. */
  #positionOf(from: LogIndex): number {
    let low = 0;
    let high = this.#count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#at(middle)?.index ?? 0) < from) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function isSelected(change: Change, selector: ChangeSelector): boolean {
  return selector.type === 'key' ? change.key === selector.key : change.key.startsWith(selector.prefix);
}

/** An upper bound of the memory that a change takes: two bytes for each UTF-16 code unit, plus its fields. */
function bytesOf({ key, value }: Change): number {
  return 2 * (key.length + (value?.length ?? 0)) + FIELDS_BYTES;
}

const FIELDS_BYTES = 64;
