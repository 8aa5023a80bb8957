import type { SegmentItem } from '../log-file.ts';

/**
 * Holds the entries of a log that keeps replaced ones, until it is known which these are: a new leader replaces only entries that
 * are not committed.
 */
export class HeldItems {
  #items: SegmentItem[] = [];

  add(found: SegmentItem): void {
    if (found.item.type === 'entry') this.#markFrom(found.item.frame.index);
    this.#items.push(found);
  }

  /** Takes those that stay as they are, in order. */
  take(committedThrough: bigint): readonly SegmentItem[] {
    const open = this.#items.findIndex(
      ({ item }) =>
        item.type === 'entry' && item.isOverwritten !== true && item.frame.index > committedThrough,
    );
    return open === -1 ? this.takeAll() : this.#items.splice(0, open);
  }

  /** At the end of the log. */
  takeAll(): readonly SegmentItem[] {
    const items = this.#items;
    this.#items = [];
    return items;
  }

  /** Raft writes an index again only after it has removed everything from there on. */
  #markFrom(index: bigint): void {
    for (let at = this.#items.length - 1; at >= 0; at--) {
      const found = this.#items[at];
      if (found?.item.type !== 'entry' || found.item.isOverwritten === true) continue;
      if (found.item.frame.index < index) return;
      this.#items[at] = { ...found, item: { ...found.item, isOverwritten: true } };
    }
  }
}
