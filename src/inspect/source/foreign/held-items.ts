import type { SegmentItem } from '../log-file.ts';

/**
 * Buffers the items of an append-only log until it is known whether they were overwritten. A new leader overwrites
 * only uncommitted entries.
 */
export class UncommittedBuffer {
  #items: SegmentItem[] = [];

  add(found: SegmentItem): void {
    if (found.item.type === 'entry') this.#markOverwrittenFrom(found.item.frame.index);
    this.#items.push(found);
  }

  /** Removes and returns, in order, the items before the first entry that can still be overwritten. */
  takeCommitted(committedThrough: bigint): readonly SegmentItem[] {
    const firstUncommitted = this.#items.findIndex(
      ({ item }) =>
        item.type === 'entry' && item.isOverwritten !== true && item.frame.index > committedThrough,
    );
    return firstUncommitted === -1 ? this.takeAll() : this.#items.splice(0, firstUncommitted);
  }

  /** Removes and returns all items. Call it at the end of the log. */
  takeAll(): readonly SegmentItem[] {
    const items = this.#items;
    this.#items = [];
    return items;
  }

  /** Marks the entries from `index` on as overwritten: Raft rewrites an index only after truncating the log there. */
  #markOverwrittenFrom(index: bigint): void {
    for (let at = this.#items.length - 1; at >= 0; at--) {
      const found = this.#items[at];
      if (found?.item.type !== 'entry' || found.item.isOverwritten === true) continue;
      if (found.item.frame.index < index) return;
      this.#items[at] = { ...found, item: { ...found.item, isOverwritten: true } };
    }
  }
}
