// Checks the free list of a bbolt file: the ids of the pages that the next writes may reuse. bbolt loads it when it
// opens the file for writing, so a damaged list stops a server whose data is intact.

import { getUint32, getUint64 } from '../../lib/bytes.ts';
import type { ReadSteps } from '../../logfmt/window.ts';
import { type BoltMeta, FREE_LIST_FLAG, PAGE_HEADER_BYTES } from './bbolt-pages.ts';

const PAGE_ID_BYTES = 8;

/** This value in the page header means that the real count is stored in place of the first id. */
const COUNT_OVERFLOW = 0xffff;

export interface FreeListProblem {
  readonly text: string;
  /** Set if a page is listed twice. */
  readonly isDuplicate?: true;
}

/**
 * Returns what is wrong with the free list, with bbolt's own error. Undefined if it is intact, or if the file stores
 * none: bbolt then rebuilds it. `usedPageIds` are pages that a bucket refers to. No process may be writing the file.
 */
export function* findFreeListProblem(
  meta: BoltMeta,
  usedPageIds: ReadonlySet<number>,
): ReadSteps<FreeListProblem | undefined> {
  if (meta.freeListPageId === undefined) return undefined;
  const position = meta.freeListPageId * meta.pageSize;
  const header = yield { position, length: PAGE_HEADER_BYTES + PAGE_ID_BYTES };
  const hasOwnId = header.length === PAGE_HEADER_BYTES + PAGE_ID_BYTES && getUint64(header, 0) === meta.freeListPageId;
  if (!hasOwnId || (getUint32(header, 8) & 0xffff) !== FREE_LIST_FLAG)
    return { text: 'its freelist is damaged: "invalid freelist page"' };
  const headerCount = getUint32(header, 8) >>> 16;
  const count = headerCount === COUNT_OVERFLOW ? getUint64(header, PAGE_HEADER_BYTES) : headerCount;
  if (count > meta.pageCount) return { text: 'its freelist is longer than the file' };
  const idsOffset = PAGE_HEADER_BYTES + (headerCount === COUNT_OVERFLOW ? PAGE_ID_BYTES : 0);
  const ids = yield { position: position + idsOffset, length: count * PAGE_ID_BYTES };
  const freeIds = new Set<number>();
  for (let offset = 0; offset + PAGE_ID_BYTES <= ids.length; offset += PAGE_ID_BYTES) {
    const id = getUint64(ids, offset);
    if (id < 2 || id >= meta.pageCount) return { text: `its freelist has page ${id}, which is out of bounds` };
    if (freeIds.has(id)) return { text: `its freelist has page ${id} twice: "already freed"`, isDuplicate: true };
    if (usedPageIds.has(id)) return { text: `its freelist has page ${id}, which is in use: "reachable freed"` };
    freeIds.add(id);
  }
  return undefined;
}
