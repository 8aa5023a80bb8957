import { decodeUtf8 } from '../../lib/bytes.ts';
import type { ReadSteps } from '../../logfmt/window.ts';
import { decodeBucketRoot, readBucket } from './bbolt-buckets.ts';
import { type BoltItem, type PageLayout, readBoltMeta } from './bbolt-pages.ts';
import { readAhead } from './read-ahead.ts';

export interface PageUsage {
  readonly usedBytes: number;
  readonly freeBytes: number;
  /** The space after the last page. */
  readonly preallocatedBytes: number;
  /** False if a page is damaged or the file was written to during the read. */
  readonly isExact: boolean;
}

/** Measures used and free space, and passes each bucket's items to `onItems`. Undefined if no meta page is intact. */
export function* readPageUsage(
  fileBytes: number,
  onItems: (bucket: string, items: readonly BoltItem[]) => void,
): ReadSteps<PageUsage | undefined> {
  const meta = yield* readBoltMeta();
  if (meta === undefined) return undefined;
  let treeBytes = 0;
  let isExact = true;
  const buckets: BoltItem[] = [];
  const createVisitor = (onItems: (items: readonly BoltItem[]) => void) => ({
    onItems,
    onPage: (pageBytes: number) => {
      treeBytes += pageBytes;
    },
    onDamage: () => {
      isExact = false;
    },
  });
  const rootVisitor = createVisitor((items) => buckets.push(...items.filter(({ isBucket }) => isBucket)));
  yield* readBucket(meta.rootPageId, meta, rootVisitor);
  for (const bucket of buckets) {
    const name = decodeUtf8(bucket.key);
    const visitor = createVisitor((items) => onItems(name, items));
    yield* readAhead(readBucket(decodeBucketRoot(bucket), meta, visitor));
  }
  const metaAfter = yield* readBoltMeta();
  return {
    ...divideSpace(fileBytes, meta, treeBytes),
    isExact: isExact && metaAfter?.transactionId === meta.transactionId,
  };
}

/** `treeBytes` is the size of the pages of all buckets. */
export function divideSpace(fileBytes: number, meta: PageLayout, treeBytes: number): Omit<PageUsage, 'isExact'> {
  // The two meta pages are in use too.
  const usedBytes = treeBytes + 2 * meta.pageSize;
  const allPagesBytes = meta.pageCount * meta.pageSize;
  return {
    usedBytes,
    freeBytes: Math.max(0, allPagesBytes - usedBytes),
    // A remainder of less than one page is not preallocated space: an etcd backup stores its hash there.
    preallocatedBytes: fileBytes - allPagesBytes < meta.pageSize ? 0 : fileBytes - allPagesBytes,
  };
}
