import { decodeUtf8 } from '../../lib/bytes.ts';
import { readAhead } from '../read-ahead.ts';
import type { ReadSteps } from '../window.ts';
import { decodeBucketRoot, readBucket } from './bbolt-buckets.ts';
import { type BoltItem, readBoltMeta } from './bbolt-pages.ts';

/** How the space in a bbolt file is used, in bytes. */
export interface PageUsage {
  readonly used: number;
  readonly free: number;
  /** The space after the last page. */
  readonly preallocated: number;
  /** False if a page is damaged or the file was written to during the read. */
  readonly isExact: boolean;
}

/**
 * Measures the page usage of a bbolt file, and passes the items of every bucket to `onItems`. Returns undefined if
 * both meta pages are damaged.
 */
export function* readPageUsage(
  fileBytes: number,
  onItems: (bucket: string, items: readonly BoltItem[]) => void,
): ReadSteps<PageUsage | undefined> {
  const meta = yield* readBoltMeta();
  if (meta === undefined) return undefined;
  // Start with the two meta pages.
  let used = 2 * meta.pageSize;
  let isExact = true;
  const buckets: BoltItem[] = [];
  const createVisitor = (onItems: (items: readonly BoltItem[]) => void) => ({
    onItems,
    onPage: (pageBytes: number) => {
      used += pageBytes;
    },
    onDamage: () => {
      isExact = false;
    },
  });
  const rootVisitor = createVisitor((items) => buckets.push(...items.filter(({ isBucket }) => isBucket)));
  yield* readBucket(meta.rootPage, meta, rootVisitor);
  for (const bucket of buckets) {
    const name = decodeUtf8(bucket.key);
    yield* readAhead(
      readBucket(
        decodeBucketRoot(bucket),
        meta,
        createVisitor((items) => onItems(name, items)),
      ),
    );
  }
  const metaAfter = yield* readBoltMeta();
  const allPagesBytes = meta.pageCount * meta.pageSize;
  return {
    used,
    free: Math.max(0, allPagesBytes - used),
    // Less than a page after the last page is not preallocated space: an etcd backup stores its hash there.
    preallocated: fileBytes - allPagesBytes < meta.pageSize ? 0 : fileBytes - allPagesBytes,
    isExact: isExact && metaAfter?.transactionId === meta.transactionId,
  };
}
