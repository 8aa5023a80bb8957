import { decodeUtf8 } from '../../lib/bytes.ts';
import { readAhead } from '../read-ahead.ts';
import type { ReadSteps } from '../window.ts';
import { decodeBucketRoot, readBucket } from './bbolt-buckets.ts';
import { type BoltItem, readBoltMeta } from './bbolt-pages.ts';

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
  // Start with the two meta pages.
  let usedBytes = 2 * meta.pageSize;
  let isExact = true;
  const buckets: BoltItem[] = [];
  const createVisitor = (onItems: (items: readonly BoltItem[]) => void) => ({
    onItems,
    onPage: (pageBytes: number) => {
      usedBytes += pageBytes;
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
  const allPagesBytes = meta.pageCount * meta.pageSize;
  return {
    usedBytes,
    freeBytes: Math.max(0, allPagesBytes - usedBytes),
    // A remainder of less than one page is not preallocated space: an etcd backup stores its hash there.
    preallocatedBytes: fileBytes - allPagesBytes < meta.pageSize ? 0 : fileBytes - allPagesBytes,
    isExact: isExact && metaAfter?.transactionId === meta.transactionId,
  };
}
