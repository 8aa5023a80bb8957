// Finds the pages of a bbolt file without following its tree. Each page begins with its own ID, and a freed page keeps
// its content until bbolt reuses it. So a scan finds the pages whose parents are lost, and also old versions of pages.

import { getUint32, getUint64 } from '../../lib/bytes.ts';
import { FileWindow, type ReadSteps } from '../../logfmt/window.ts';
import {
  type BoltItem,
  type BoltPage,
  BRANCH_FLAG,
  decodeBoltPage,
  FREE_LIST_FLAG,
  isBoltFile,
  LEAF_FLAG,
  OVERFLOW_PAGE_BYTES_MAX,
  PAGE_HEADER_BYTES,
  PAGE_SIZES,
} from './bbolt-pages.ts';

const CHUNK_BYTES = 4 * 1024 * 1024;

/** The page size on most hosts. */
const USUAL_PAGE_SIZE = 4096;

export interface FoundPage {
  readonly id: number;
  readonly page: Exclude<BoltPage, { readonly type: 'damaged' }>;
  /** The page, its overflow, and the header of the next page. What is beyond the end of the file reads as zeros. */
  readonly bytes: Uint8Array;
  /** How many bytes precede the end of the file, or the first other page that lies within the overflow. */
  readonly intactBytes: number;
}

/** Finds the page size of a file that has lost both meta pages. */
export function* guessPageSize(): ReadSteps<number> {
  return findPageSize(yield { position: 0, length: CHUNK_BYTES }) ?? USUAL_PAGE_SIZE;
}

/** Whether any page near the start of a file looks like one of bbolt, or only zeros remain there. */
export function* mayBeBoltFile(): ReadSteps<boolean> {
  const head = yield { position: 0, length: CHUNK_BYTES };
  return isBoltFile(head) || findPageSize(head) !== undefined || head.every((byte) => byte === 0);
}

function findPageSize(head: Uint8Array): number | undefined {
  const hasPages = (pageSize: number) => {
    for (let id = 2; id * pageSize < head.length; id++) if (hasPageHeader(head, id * pageSize, id)) return true;
    return false;
  };
  return [USUAL_PAGE_SIZE, ...PAGE_SIZES].find(hasPages);
}

/** Visits each leaf and branch that can be decoded, in the order of the file. */
export function* scanBoltPages(
  fileBytes: number,
  pageSize: number,
  onPage: (page: FoundPage) => void,
): ReadSteps<void> {
  const window = new FileWindow(fileBytes, CHUNK_BYTES);
  for (let id = 2; yield* window.load(id * pageSize, PAGE_HEADER_BYTES); id++) {
    const position = id * pageSize;
    if (!hasPageHeader(window.bytes, position - window.chunkOffset, id)) continue;
    const length = pageSize * (1 + getUint32(window.bytes, position - window.chunkOffset + 12));
    if (length > OVERFLOW_PAGE_BYTES_MAX) continue;
    const availableBytes = Math.min(length + PAGE_HEADER_BYTES, fileBytes - position);
    yield* window.load(position, availableBytes);
    const start = window.bytes.byteOffset + position - window.chunkOffset;
    const view = new Uint8Array(window.bytes.buffer, start, Math.min(availableBytes, window.fileBytes - position));
    const bytes = padWithZeros(view, length + PAGE_HEADER_BYTES);
    const page = decodeBoltPage(bytes.subarray(0, length), position);
    let ownPages = 1;
    while (ownPages * pageSize < length && !hasPageHeader(bytes, ownPages * pageSize, id + ownPages)) ownPages++;
    if (page.type !== 'damaged') onPage({ id, page, bytes, intactBytes: Math.min(ownPages * pageSize, view.length) });
  }
}

/**
 * Whether bbolt has reused a page within an item whose start is intact. Each write begins with a page header, and none
 * has covered that start, so the first reused page has a header.
 */
export function isOverwritten(
  { id, bytes }: FoundPage,
  { key, value, valueOffset }: BoltItem,
  pageSize: number,
): boolean {
  const firstId = Math.max(id + 1, Math.floor((valueOffset - key.length) / pageSize));
  for (let next = firstId; next * pageSize < valueOffset + value.length; next++)
    if (hasPageHeader(bytes, (next - id) * pageSize, next)) return true;
  return false;
}

function hasPageHeader(bytes: Uint8Array, offset: number, id: number): boolean {
  const flags = getUint32(bytes, offset + 8) & 0xffff;
  return getUint64(bytes, offset) === id && [BRANCH_FLAG, LEAF_FLAG, FREE_LIST_FLAG].includes(flags);
}

function padWithZeros(bytes: Uint8Array, length: number): Uint8Array {
  if (bytes.length === length) return bytes;
  const padded = new Uint8Array(length);
  padded.set(bytes);
  return padded;
}
