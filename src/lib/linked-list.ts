/** An item of a `LinkedList`, which owns these two fields. An item can be in only one list. */
export interface Linked<Item> {
  older: Item | undefined;
  newer: Item | undefined;
}

/**
 * Items in order of age, with every operation in constant time. A `Map` or `Set` also keeps an order, but V8 leaves
 * deleted entries in place, and walks over them to find the first item or to add a key again.
 */
export class LinkedList<Item extends Linked<Item>> {
  #oldest: Item | undefined;
  #newest: Item | undefined;

  get oldest(): Item | undefined {
    return this.#oldest;
  }

  /** Adds or moves `item` to the newest position. */
  append(item: Item): void {
    this.remove(item);
    item.older = this.#newest;
    if (this.#newest === undefined) this.#oldest = item;
    else this.#newest.newer = item;
    this.#newest = item;
  }

  /** Does nothing if `item` is not in the list. */
  remove(item: Item): void {
    const { older, newer } = item;
    if (older !== undefined) older.newer = newer;
    if (newer !== undefined) newer.older = older;
    if (item === this.#oldest) this.#oldest = newer;
    if (item === this.#newest) this.#newest = older;
    item.older = undefined;
    item.newer = undefined;
  }

  toArray(): Item[] {
    const items: Item[] = [];
    for (let item = this.#oldest; item !== undefined; item = item.newer) items.push(item);
    return items;
  }
}
