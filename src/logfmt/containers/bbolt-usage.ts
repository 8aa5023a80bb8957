import { decodeUtf8 } from '../../lib/bytes.ts';
import { readAhead } from '../read-ahead.ts';
import type { Reading } from '../window.ts';
import { bucketIn, readBucket } from './bbolt-buckets.ts';
import { type Item, readMeta } from './bbolt-pages.ts';

/** What the pages of a file are used for, in bytes. */
export interface PageUsage {
  readonly used: number;
  readonly free: number;
  /** After the last page, for later ones. */
  readonly unusedEnd: number;
  /** No program has written to the file meanwhile, and no page is damaged. */
  readonly isExact: boolean;
}

/** Reads all items of all buckets. Undefined if both copies of the metadata are damaged. */
export function* readUsage(
  fileBytes: number,
  take: (bucket: string, items: readonly Item[]) => void,
): Reading<PageUsage | undefined> {
  const meta = yield* readMeta();
  if (meta === undefined) return undefined;
  let used = 2 * meta.pageSize;
  let isExact = true;
  const buckets: Item[] = [];
  const visitor = (items: (found: readonly Item[]) => void) => ({
    items,
    page: (pageBytes: number) => {
      used += pageBytes;
    },
    damaged: () => {
      isExact = false;
    },
  });
  const root = visitor((items) => buckets.push(...items.filter(({ isBucket }) => isBucket)));
  yield* readBucket(meta.rootPage, meta, root);
  for (const bucket of buckets) {
    const name = decodeUtf8(bucket.key);
    yield* readAhead(
      readBucket(
        bucketIn(bucket),
        meta,
        visitor((items) => take(name, items)),
      ),
    );
  }
  const after = yield* readMeta();
  const pages = meta.pageCount * meta.pageSize;
  return {
    used,
    free: Math.max(0, pages - used),
    // A backup has its hash there.
    unusedEnd: fileBytes - pages < meta.pageSize ? 0 : fileBytes - pages,
    isExact: isExact && after?.transaction === meta.transaction,
  };
}
