import { assert } from '../../lib/assert.ts';
import {
  HISTORY_BYTES_MAX,
  HISTORY_CHANGES_MAX,
  HISTORY_PAGE_BYTES_MAX,
  HISTORY_PAGE_CHANGES_MAX,
} from '../../lib/limits.ts';
import { INDEX_ZERO, type LogIndex, logIndex } from '../../raft/model/brands.ts';
import type { Change, ChangeHistory, ChangePage, ChangeSelector } from '../../raft/state-machine.ts';
import { ChangeListeners } from './change-listeners.ts';
import { EvictedKeys } from './evicted-keys.ts';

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
 * The recent changes of the key-value store, in a ring buffer, from which watches are served. It starts at index 1,
 * or after the snapshot from which the store was restored.
 */
export class KvHistory implements ChangeHistory {
  readonly #limits: HistoryLimits;
  /** The ring buffer. It grows to `changesMax` items, then wraps around. */
  readonly #changes: (Change | undefined)[] = [];
  /** The estimated size of each slot's change. Recomputing it on eviction is slow: old changes are not in CPU cache. */
  readonly #changeSizes: number[] = [];
  /** The slot of the oldest change. */
  #head = 0;
  #count = 0;
  #bytes = 0;
  /** The most recently evicted change, or the index of the snapshot from which the store was restored. */
  #lastEvicted: { readonly index: LogIndex } = { index: INDEX_ZERO };
  #restoredIndex = INDEX_ZERO;
  #evictedKeys = new EvictedKeys();
  readonly #listeners = new ChangeListeners();

  constructor(limits: Partial<HistoryLimits> = {}) {
    this.#limits = { ...DEFAULT_LIMITS, ...limits };
  }

  /** The lowest log index from which the history is complete. */
  get oldestIndex(): LogIndex {
    return logIndex(this.#lastEvicted.index + 1);
  }

  /** The index of the last change, or of the snapshot if there has been none since. */
  get newestIndex(): LogIndex {
    return (this.#getChange(this.#count - 1) ?? this.#lastEvicted).index;
  }

  /** Appends a change. Indexes must not decrease. */
  add(change: Change): void {
    assert(change.index >= (this.#getChange(this.#count - 1)?.index ?? 0), 'A change comes late:', change.index);
    if (this.#count === this.#limits.changesMax) this.#evictOldest();
    const slot = (this.#head + this.#count) % this.#limits.changesMax;
    const bytes = estimateChangeBytes(change);
    this.#changes[slot] = change;
    this.#changeSizes[slot] = bytes;
    this.#count++;
    this.#bytes += bytes;
    // This evicts even the new change if it alone exceeds the limit.
    while (this.#bytes > this.#limits.bytesMax) this.#evictOldest();
    this.#listeners.notify(change);
  }

  /** Clears the history after a restore from a snapshot taken at `index`. A snapshot contains no past changes. */
  resetAfter(index: LogIndex): void {
    this.#changes.length = 0;
    this.#head = 0;
    this.#count = 0;
    this.#bytes = 0;
    this.#lastEvicted = { index };
    this.#restoredIndex = index;
    this.#evictedKeys = new EvictedKeys();
    this.#listeners.notifyAll(index);
  }

  listenForChanges(selector: ChangeSelector, listener: (index: LogIndex) => void): () => void {
    return this.#listeners.add(selector, listener);
  }

  isCompleteFor(from: LogIndex, selector: ChangeSelector): boolean {
    return from > this.#restoredIndex && !this.#evictedKeys.mayInclude(from, selector);
  }

  /** Returns a page of changes; `next` is the next page's first index. An entry's changes are never split. */
  read(fromIndex: LogIndex, selector: ChangeSelector): ChangePage {
    const { pageChangesMax, pageBytesMax } = this.#limits;
    const changes: Change[] = [];
    const start = this.#findPosition(fromIndex);
    let bytes = 0;
    for (let position = start; position < this.#count; position++) {
      const change = this.#getChange(position);
      if (change === undefined) break;
      const isPageFull = position - start >= pageChangesMax || bytes >= pageBytesMax;
      if (isPageFull && change.index !== this.#getChange(position - 1)?.index) return { changes, next: change.index };
      if (!isSelected(change, selector)) continue;
      changes.push(change);
      bytes += estimateChangeBytes(change);
    }
    return { changes, next: undefined };
  }

  #getChange(position: number): Change | undefined {
    return position < 0 ? undefined : this.#changes[(this.#head + position) % this.#limits.changesMax];
  }

  #evictOldest(): void {
    const oldest = this.#getChange(0);
    assert(oldest !== undefined && this.#count > 0, 'The history has nothing to drop');
    this.#lastEvicted = oldest;
    this.#evictedKeys.add(oldest);
    // Clear the slot, or the value would stay in memory until the buffer wraps around.
    this.#changes[this.#head] = undefined;
    this.#bytes -= this.#changeSizes[this.#head] ?? 0;
    this.#head = (this.#head + 1) % this.#limits.changesMax;
    this.#count--;
  }

  /** Returns the position of the first change at or after `fromIndex`, counted from the oldest change. */
  #findPosition(fromIndex: LogIndex): number {
    let low = 0;
    let high = this.#count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#getChange(middle)?.index ?? 0) < fromIndex) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function isSelected(change: Change, selector: ChangeSelector): boolean {
  return selector.type === 'key' ? change.key === selector.key : change.key.startsWith(selector.prefix);
}

/** Returns an upper bound on a change's memory: two bytes per UTF-16 code unit, plus a fixed overhead. */
function estimateChangeBytes({ key, value }: Change): number {
  return 2 * (key.length + (value?.length ?? 0)) + CHANGE_OVERHEAD_BYTES;
}

const CHANGE_OVERHEAD_BYTES = 64;
