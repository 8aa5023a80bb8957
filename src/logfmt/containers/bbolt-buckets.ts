import { compareBytes, decodeUtf8, getUint64 } from '../../lib/bytes.ts';
import type { Reading } from '../window.ts';
import { type Item, type Meta, type Page, pageIn, readMeta, readPage } from './bbolt-pages.ts';

/** No tree of pages is deeper. */
const DEPTH_MAX = 32;

/** The number of a bucket's first page, and a sequence. */
const BUCKET_BYTES = 16;

/** Where a bucket begins: the number of its first page, or, of a small bucket, the page itself. */
export type BucketRoot = number | Page;

export interface BucketVisitor {
  /** The items of a page, in the order of their keys. */
  readonly items: (items: readonly Item[]) => void;
  /** The length of each page that is read. A small bucket has none of its own. */
  readonly page?: (bytes: number) => void;
  /** A page that is damaged, and with it all that it leads to. 0 is a small bucket, which has no page of its own. */
  readonly damaged: (page: number, why: string) => void;
}

/** The keys that a page can have: from the first to before the second. */
type KeyRange = readonly [Uint8Array | undefined, Uint8Array | undefined];

/** The bucket in an item. */
export function bucketIn({ value, valueAt }: Item): BucketRoot {
  const page = getUint64(value, 0);
  return page === 0 ? pageIn(value.subarray(BUCKET_BYTES), valueAt + BUCKET_BYTES) : page;
}

/**
 * The buckets of a file that no program writes, by their names. Undefined if both copies of its metadata are damaged. Pages
 * that are damaged are passed to `damaged`.
 */
export function* readBuckets(
  damaged: BucketVisitor['damaged'],
): Reading<{ readonly meta: Meta; readonly buckets: ReadonlyMap<string, BucketRoot> } | undefined> {
  const meta = yield* readMeta();
  if (meta === undefined) return undefined;
  const buckets = new Map<string, BucketRoot>();
  const items = (found: readonly Item[]) => {
    for (const item of found) if (item.isBucket) buckets.set(decodeUtf8(item.key), bucketIn(item));
  };
  yield* readBucket(meta.rootPage, meta, { items, damaged });
  return { meta, buckets };
}

/**
 * Reads a bucket in the order of its keys. Each page is read once at most, so that no damage sends this in circles. `seen`
 * has the pages that others have read.
 */
export function* readBucket(
  root: BucketRoot,
  meta: Meta,
  visitor: BucketVisitor,
  seen: Set<number> = new Set(),
): Reading<void> {
  function* visit(at: BucketRoot, range: KeyRange, depth: number): Reading<void> {
    const number = typeof at === 'number' ? at : 0;
    const page = typeof at === 'number' ? yield* readOnce(at, depth) : at;
    if (page.type === 'damaged') return visitor.damaged(number, page.why ?? 'it cannot be decoded');
    const keys = page.type === 'leaf' ? page.items : page.children;
    if (!isInOrder(keys, range)) visitor.damaged(number, 'its keys are not in order');
    if (page.type === 'leaf') return visitor.items(page.items);
    for (const [i, { key, page: child }] of page.children.entries())
      yield* visit(child, [key, page.children[i + 1]?.key ?? range[1]], depth + 1);
  }
  function* readOnce(number: number, depth: number): Reading<Page> {
    if (seen.has(number)) return { type: 'damaged', why: `page ${number}: multiple references` };
    if (number >= meta.pageCount) return { type: 'damaged', why: `page ${number}: out of bounds` };
    if (depth > DEPTH_MAX) return { type: 'damaged', why: 'it is too deep in the tree' };
    seen.add(number);
    const page = yield* readPage(number, meta);
    if (page.type !== 'damaged') visitor.page?.(page.bytes);
    return page;
  }
  yield* visit(root, [undefined, undefined], 0);
}

function isInOrder(items: readonly { readonly key: Uint8Array }[], [from, to]: KeyRange): boolean {
  let before: Uint8Array | undefined;
  for (const { key } of items) {
    if (before !== undefined && compareBytes(before, key) >= 0) return false;
    before = key;
  }
  const first = items[0]?.key;
  const isAfter = first === undefined || from === undefined || compareBytes(from, first) <= 0;
  return isAfter && (before === undefined || to === undefined || compareBytes(before, to) < 0);
}
