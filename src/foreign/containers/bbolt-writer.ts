// Writes a new bbolt file from front to back, children before their parents. It holds only the current leaf and the
// first key of each finished one.

import { compareBytes, encodeUtf8, setUint32, setUint64 } from '../../lib/bytes.ts';
import { sum } from '../../lib/math.ts';
import { BUCKET_HEADER_BYTES } from './bbolt-buckets.ts';
import {
  BRANCH_FLAG,
  computeFnv1a,
  ELEMENT_HEADER_BYTES,
  FORMAT_VERSION,
  FREE_LIST_FLAG,
  LEAF_FLAG,
  MAGIC,
  META_BYTES,
  META_FLAG,
  PAGE_HEADER_BYTES,
} from './bbolt-pages.ts';

const PAGE_SIZE = 4096;
const FREE_LIST_PAGE_ID = 2;

/** A leaf takes this many items even if it overflows. With fewer, large values would leave much of a page unused. */
const LEAF_ITEMS_MIN = 4;

/** As many of etcd's revisions as fit into a page. Longer keys overflow. */
const BRANCH_CHILDREN_MAX = 100;

export interface BoltPair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

type Pages<T> = Generator<Uint8Array, T, void>;

interface Child {
  readonly key: Uint8Array;
  readonly pageId: number;
}

/**
 * Yields the bytes of a file. The pairs of each bucket must be sorted by key. The first two pages are blank: the caller
 * overwrites them with the returned meta pages, which depend on all others.
 */
export function* encodeBoltFile(buckets: ReadonlyMap<string, Iterable<BoltPair>>): Pages<Uint8Array> {
  yield new Uint8Array(FREE_LIST_PAGE_ID * PAGE_SIZE);
  yield createPage(FREE_LIST_PAGE_ID, FREE_LIST_FLAG, 0, PAGE_SIZE);
  const writer = new TreeWriter();
  const roots: BoltPair[] = [];
  for (const [name, pairs] of buckets) {
    const value = new Uint8Array(BUCKET_HEADER_BYTES);
    setUint64(value, 0, yield* writer.writeTree(pairs, false));
    roots.push({ key: encodeUtf8(name), value });
  }
  const rootPageId = yield* writer.writeTree(sortPairs(roots), true);
  return Buffer.concat([0, 1].map((id) => encodeMetaPage(id, rootPageId, writer.pageCount)));
}

export function sortPairs(pairs: readonly BoltPair[]): readonly BoltPair[] {
  return pairs.toSorted((a, b) => compareBytes(a.key, b.key));
}

class TreeWriter {
  pageCount = FREE_LIST_PAGE_ID + 1;

  /** Returns the ID of the root page. */
  *writeTree(pairs: Iterable<BoltPair>, areBuckets: boolean): Pages<number> {
    let children: Child[] = [];
    let leaf: BoltPair[] = [];
    let leafBytes = PAGE_HEADER_BYTES;
    for (const pair of pairs) {
      const bytes = measurePair(pair);
      if (leaf.length >= LEAF_ITEMS_MIN && countPages(leafBytes + bytes) > countPages(leafBytes)) {
        children.push(yield* this.#writeLeaf(leaf, areBuckets));
        [leaf, leafBytes] = [[], PAGE_HEADER_BYTES];
      }
      leaf.push(pair);
      leafBytes += bytes;
    }
    let root = yield* this.#writeLeaf(leaf, areBuckets);
    for (children.push(root); children.length > 1;) {
      // The children are spread evenly, because bbolt panics on a branch with a single child.
      const share = children.length / Math.ceil(children.length / BRANCH_CHILDREN_MAX);
      const parents: Child[] = [];
      for (let i = 0; Math.round(i * share) < children.length; i++) {
        root = yield* this.#writeBranch(children.slice(Math.round(i * share), Math.round((i + 1) * share)));
        parents.push(root);
      }
      children = parents;
    }
    return root.pageId;
  }

  #writeLeaf(pairs: readonly BoltPair[], areBuckets: boolean): Pages<Child> {
    return this.#writePage(LEAF_FLAG, pairs, ({ key, value }, position) => [
      Number(areBuckets),
      position,
      key.length,
      value.length,
    ]);
  }

  #writeBranch(children: readonly Child[]): Pages<Child> {
    const elements = children.map((child) => ({ ...child, value: new Uint8Array(0) }));
    return this.#writePage(BRANCH_FLAG, elements, ({ key, pageId }, position) => [position, key.length, pageId, 0]);
  }

  /** `toHeader` returns the four 32-bit words of an element's header. */
  *#writePage<T extends BoltPair>(
    flags: number,
    elements: readonly T[],
    toHeader: (element: T, position: number) => readonly number[],
  ): Pages<Child> {
    const pageId = this.pageCount;
    const page = createPage(pageId, flags, elements.length, PAGE_HEADER_BYTES + sum(elements.map(measurePair)));
    this.pageCount += page.length / PAGE_SIZE;
    let dataOffset = PAGE_HEADER_BYTES + elements.length * ELEMENT_HEADER_BYTES;
    for (const [i, element] of elements.entries()) {
      const headerOffset = PAGE_HEADER_BYTES + i * ELEMENT_HEADER_BYTES;
      for (const [j, word] of toHeader(element, dataOffset - headerOffset).entries())
        setUint32(page, headerOffset + 4 * j, word);
      page.set(element.key, dataOffset);
      page.set(element.value, dataOffset + element.key.length);
      dataOffset += element.key.length + element.value.length;
    }
    yield page;
    // The key is copied, because a view would keep its whole buffer in memory.
    return { key: new Uint8Array(elements[0]?.key ?? []), pageId };
  }
}

function measurePair({ key, value }: BoltPair): number {
  return ELEMENT_HEADER_BYTES + key.length + value.length;
}

function countPages(bytes: number): number {
  return Math.ceil(bytes / PAGE_SIZE);
}

function createPage(id: number, flags: number, elementCount: number, bytes: number): Uint8Array {
  const page = new Uint8Array(countPages(bytes) * PAGE_SIZE);
  setUint64(page, 0, id);
  setUint32(page, 8, flags + elementCount * 0x10000);
  setUint32(page, 12, countPages(bytes) - 1);
  return page;
}

/** bbolt writes transaction N to meta page N % 2, so each page gets its own ID as its transaction. */
function encodeMetaPage(id: number, rootPageId: number, pageCount: number): Uint8Array {
  const page = createPage(id, META_FLAG, 0, PAGE_SIZE);
  const meta = page.subarray(PAGE_HEADER_BYTES, PAGE_HEADER_BYTES + META_BYTES);
  meta.set(MAGIC);
  setUint32(meta, 4, FORMAT_VERSION);
  setUint32(meta, 8, PAGE_SIZE);
  setUint64(meta, 16, rootPageId);
  setUint64(meta, 32, FREE_LIST_PAGE_ID);
  setUint64(meta, 40, pageCount);
  setUint64(meta, 48, id);
  new DataView(page.buffer, PAGE_HEADER_BYTES).setBigUint64(56, computeFnv1a(meta.subarray(0, 56)), true);
  return page;
}
