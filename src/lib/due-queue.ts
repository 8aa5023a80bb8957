import { assert, requirePresent } from './assert.ts';
import { findFirstPosition } from './binary-search.ts';

/** `add` splits a chunk that has this many items, so that no search or sort takes long. */
const CHUNK_ITEMS_MAX = 256;

/** Items are ordered by time, and then by group. */
interface Position {
  readonly dueMs: number;
  readonly group: number;
}

/** The items from this position up to that of the next chunk, in no order. The first chunk has no lower bound. */
interface Chunk<Item> extends Position {
  readonly items: Item[];
}

/**
 * Holds items that become due at some time. Unlike a heap, it removes any item quickly, reaches the most recently due
 * ones without passing a backlog, and finds those that are due together. An item must not change its time while it is held.
 */
export class DueQueue<Item> {
  readonly #getDueMs: (item: Item) => number;
  readonly #getGroup: (item: Item) => number;
  /** In order. None is empty, and items with the same position share one. */
  readonly #chunks: Chunk<Item>[] = [];
  /** Undefined after the earliest item was removed. */
  #earliestMs: number | undefined;

  constructor(getDueMs: (item: Item) => number, getGroup: (item: Item) => number) {
    this.#getDueMs = getDueMs;
    this.#getGroup = getGroup;
  }

  /** Infinity if the queue is empty. */
  get earliestMs(): number {
    this.#earliestMs ??= Math.min(...(this.#chunks[0]?.items.map(this.#getDueMs) ?? []));
    return this.#earliestMs;
  }

  get isEmpty(): boolean {
    return this.#chunks.length === 0;
  }

  add(item: Item): void {
    const dueMs = this.#getDueMs(item);
    const group = this.#getGroup(item);
    if (this.#earliestMs !== undefined && dueMs < this.#earliestMs) this.#earliestMs = dueMs;
    const chunkIndex = this.#findChunkIndex(dueMs, group);
    const chunk = this.#chunks[chunkIndex];
    if (chunk === undefined) this.#chunks.push(this.#toChunk([item]));
    else if (chunk.items.push(item) % CHUNK_ITEMS_MAX === 0) this.#chunks.splice(chunkIndex, 1, ...this.#split(chunk));
  }

  /** Removes an item, which must be in the queue. */
  remove(item: Item): void {
    const dueMs = this.#getDueMs(item);
    const chunkIndex = this.#findChunkIndex(dueMs, this.#getGroup(item));
    const items = this.#chunks[chunkIndex]?.items ?? [];
    const position = items.indexOf(item);
    assert(position !== -1, 'An item is not in its queue');
    items[position] = items.at(-1) ?? item;
    items.pop();
    if (items.length === 0) this.#chunks.splice(chunkIndex, 1);
    if (dueMs === this.#earliestMs) this.#earliestMs = undefined;
  }

  /** Yields the items that are due by `nowMs`, roughly the latest first. The queue must not change meanwhile. */
  *listDue(nowMs: number): Generator<Item> {
    if (this.earliestMs > nowMs) return;
    for (let chunkIndex = this.#findChunkIndex(nowMs, Number.POSITIVE_INFINITY); chunkIndex >= 0; chunkIndex--)
      for (const item of this.#chunks[chunkIndex]?.items ?? []) if (this.#getDueMs(item) <= nowMs) yield item;
  }

  /** Lists the items with the same time and group as `item`. */
  listSiblings(item: Item): Item[] {
    const dueMs = this.#getDueMs(item);
    const group = this.#getGroup(item);
    const items = this.#chunks[this.#findChunkIndex(dueMs, group)]?.items ?? [];
    return items.filter((each) => this.#getGroup(each) === group && this.#getDueMs(each) === dueMs);
  }

  #findChunkIndex(dueMs: number, group: number): number {
    const isLater = (chunk: Position) => chunk.dueMs > dueMs || (chunk.dueMs === dueMs && chunk.group > group);
    return Math.max(0, findFirstPosition(this.#chunks, isLater) - 1);
  }

  /** Splits a chunk at its median, unless all its items have the same position. */
  #split(chunk: Chunk<Item>): readonly Chunk<Item>[] {
    const compare = (a: Item, b: Item) =>
      this.#getDueMs(a) - this.#getDueMs(b) || this.#getGroup(a) - this.#getGroup(b);
    const items = chunk.items.sort(compare);
    const median = requirePresent(items[items.length >> 1], 'a median');
    const cut =
      findFirstPosition(items, (item) => compare(item, median) >= 0) ||
      findFirstPosition(items, (item) => compare(item, median) > 0);
    if (cut === items.length) return [chunk];
    return [this.#toChunk(items.slice(0, cut)), this.#toChunk(items.slice(cut))];
  }

  #toChunk(sortedItems: Item[]): Chunk<Item> {
    const first = requirePresent(sortedItems[0], 'an item');
    return { dueMs: this.#getDueMs(first), group: this.#getGroup(first), items: sortedItems };
  }
}
