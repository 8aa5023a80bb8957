// Walks the buckets of a bbolt file. A bucket is a named B+ tree of keys and values. A small bucket is stored inline,
// in the value of its parent's item, and has no page of its own.

import { compareBytes, decodeUtf8, getUint64 } from '../../lib/bytes.ts';
import type { ReadSteps } from '../../logfmt/window.ts';
import {
  type BoltItem,
  type BoltMeta,
  type BoltPage,
  decodeBoltPage,
  type PageLayout,
  readBoltMeta,
  readBoltPage,
} from './bbolt-pages.ts';

/** A deeper page tree counts as damaged. */
const TREE_DEPTH_MAX = 32;

/** The size of a bucket header: the ID of the root page and a sequence number. */
export const BUCKET_HEADER_BYTES = 16;

/** The root of a bucket: the ID of its root page or, for an inline bucket, the decoded page. */
export type BucketRoot = number | BoltPage;

export interface BucketVisitor {
  /** Called with the items of each leaf page, in key order. */
  readonly onItems: (items: readonly BoltItem[]) => void;
  /** Called with the size of each page that is read. Not called for an inline bucket. */
  readonly onPage?: (bytes: number) => void;
  /** Called for each damaged page. The subtree of an undecodable page is skipped. `pageId` is 0 for an inline bucket. */
  readonly onDamage: (pageId: number, reason: string) => void;
}

/** The bounds of the keys in a page: inclusive start, exclusive end. Undefined means unbounded. */
type KeyBounds = readonly [Uint8Array | undefined, Uint8Array | undefined];

export function decodeBucketRoot({ value, valueOffset }: BoltItem): BucketRoot {
  const pageId = getUint64(value, 0);
  return pageId === 0 ? decodeBoltPage(value.subarray(BUCKET_HEADER_BYTES), valueOffset + BUCKET_HEADER_BYTES) : pageId;
}

/** Reads the top-level buckets of a file that no process is writing; undefined if both meta pages are damaged. */
export function* readBuckets(
  onDamage: BucketVisitor['onDamage'],
  onPage: (bytes: number) => void = () => {},
): ReadSteps<{ readonly meta: BoltMeta; readonly buckets: ReadonlyMap<string, BucketRoot> } | undefined> {
  const meta = yield* readBoltMeta();
  if (meta === undefined) return undefined;
  const buckets = new Map<string, BucketRoot>();
  const collectBuckets = (items: readonly BoltItem[]) => {
    // bbolt stores only buckets at the top level, so this page has been reused, as in a copy of a changing file.
    if (items.some((item) => !item.isBucket)) onDamage(meta.rootPageId, 'it has keys in place of the list of buckets');
    for (const item of items) if (item.isBucket) buckets.set(decodeUtf8(item.key), decodeBucketRoot(item));
  };
  yield* readBucket(meta.rootPageId, meta, { onItems: collectBuckets, onDamage, onPage });
  return { meta, buckets };
}

/**
 * Visits a bucket in key order. Each page is read at most once, so damage cannot cause an endless loop. Share
 * `seenPageIds` between calls to detect pages that several buckets refer to.
 */
export function* readBucket(
  root: BucketRoot,
  meta: PageLayout,
  visitor: BucketVisitor,
  seenPageIds: Set<number> = new Set(),
): ReadSteps<void> {
  function* visit(pageOrId: BucketRoot, range: KeyBounds, depth: number): ReadSteps<void> {
    const pageId = typeof pageOrId === 'number' ? pageOrId : 0;
    const page = typeof pageOrId === 'number' ? yield* readUnseenPage(pageOrId, depth) : pageOrId;
    if (page.type === 'damaged') return visitor.onDamage(pageId, page.reason ?? 'it cannot be decoded');
    const elements = page.type === 'leaf' ? page.items : page.children;
    if (!areKeysInOrder(elements, range)) visitor.onDamage(pageId, 'its keys are not in order');
    if (page.type === 'leaf') return visitor.onItems(page.items);
    for (const [i, { key, pageId: child }] of page.children.entries())
      yield* visit(child, [key, page.children[i + 1]?.key ?? range[1]], depth + 1);
  }
  function* readUnseenPage(pageId: number, depth: number): ReadSteps<BoltPage> {
    if (seenPageIds.has(pageId)) return { type: 'damaged', reason: `page ${pageId}: multiple references` };
    if (pageId >= meta.pageCount) return { type: 'damaged', reason: `page ${pageId}: out of bounds` };
    if (depth > TREE_DEPTH_MAX) return { type: 'damaged', reason: 'it is too deep in the tree' };
    seenPageIds.add(pageId);
    const page = yield* readBoltPage(pageId, meta);
    if (page.type !== 'damaged') visitor.onPage?.(page.bytes);
    return page;
  }
  yield* visit(root, [undefined, undefined], 0);
}

function areKeysInOrder(items: readonly { readonly key: Uint8Array }[], [lowerBound, upperBound]: KeyBounds): boolean {
  let previousKey: Uint8Array | undefined;
  for (const { key } of items) {
    if (previousKey !== undefined && compareBytes(previousKey, key) >= 0) return false;
    previousKey = key;
  }
  const first = items[0]?.key;
  const startsInRange = first === undefined || lowerBound === undefined || compareBytes(lowerBound, first) <= 0;
  return (
    startsInRange &&
    (previousKey === undefined || upperBound === undefined || compareBytes(previousKey, upperBound) < 0)
  );
}
