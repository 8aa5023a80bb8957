// Decodes the pages of a bbolt file (https://github.com/etcd-io/bbolt), which is little-endian. Pages 0 and 1 are two
// copies of the metadata, and the one with the higher transaction ID is current. The other pages form a copy-on-write
// B+ tree.

import { getUint32, getUint64, startsWith } from '../../lib/bytes.ts';
import type { ReadSteps } from '../../logfmt/window.ts';

/** A page header: id (uint64), flags (uint16), count (uint16), overflow (uint32, the number of additional pages). */
export const PAGE_HEADER_BYTES = 16;
export const BRANCH_FLAG = 0x01;
export const LEAF_FLAG = 0x02;
export const META_FLAG = 0x04;
export const FREE_LIST_FLAG = 0x10;

/** bbolt's magic number, 0xED0CDAED. */
export const MAGIC: Uint8Array = Uint8Array.of(0xed, 0xda, 0x0c, 0xed);
export const META_BYTES = 64;

/** bbolt treats a meta page of any other version as damaged, even if its checksum is right. */
export const FORMAT_VERSION = 2;

/**
 * The size of an element header. In a leaf: flags, position, key length, value length. In a branch: position, key
 * length, child page ID. The position is the offset of the key from the element header.
 */
export const ELEMENT_HEADER_BYTES = 16;

const PAGE_SIZE_MAX = 65_536;
export const PAGE_SIZES: readonly number[] = [1024, 2048, 4096, 8192, 16_384, 32_768, PAGE_SIZE_MAX];

/** The size limit of a page including its overflow. Raft entries are smaller. */
export const OVERFLOW_PAGE_BYTES_MAX = 64 * 1024 * 1024;

export interface BoltMeta {
  readonly pageSize: number;
  /** The ID of the root page, which lists all top-level buckets. */
  readonly rootPageId: number;
  /** Undefined if the file stores no list of free pages, as is the default of etcd and Vault. */
  readonly freeListPageId: number | undefined;
  readonly transactionId: number;
  /** The number of pages in the file, used or free. */
  readonly pageCount: number;
  /** Whether both meta pages are intact. Only then is `transactionId` certain to be the latest. */
  readonly areBothCopiesIntact: boolean;
}

export type PageLayout = Pick<BoltMeta, 'pageSize' | 'pageCount'>;

/** A key-value pair in a leaf page. */
export interface BoltItem {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The offset of the value in the file. */
  readonly valueOffset: number;
  /** Whether the value is a nested bucket. */
  readonly isBucket: boolean;
}

/** A child of a branch page: its lowest possible key and its page ID. */
interface BranchChild {
  readonly key: Uint8Array;
  readonly pageId: number;
}

/** A decoded page. `bytes` is its size, including overflow pages. */
export type BoltPage =
  | { readonly type: 'leaf'; readonly bytes: number; readonly items: readonly BoltItem[] }
  | { readonly type: 'branch'; readonly bytes: number; readonly children: readonly BranchChild[] }
  | {
      readonly type: 'damaged';
      /** The reason, worded like bbolt's own error if there is one. */
      readonly reason?: string;
    };

const DAMAGED_PAGE = { type: 'damaged' } as const;
const TRUNCATED_PAGE = { type: 'damaged', reason: 'the file ends before it' } as const;

/** How many leading bytes are needed to recognize a bbolt file, even if its first meta page is lost. */
export const BOLT_HEAD_BYTES: number = PAGE_SIZE_MAX + PAGE_HEADER_BYTES + META_BYTES;

/** Whether `bytes` are the start of a bbolt file. Pass the first `BOLT_HEAD_BYTES`, or all of a shorter file. */
export function isBoltFile(bytes: Uint8Array): boolean {
  if (hasMagic(bytes)) return true;
  // The first meta page is damaged, so look for the second one at each possible page size.
  return PAGE_SIZES.some(
    (pageSizeGuess) =>
      decodeMeta(bytes.subarray(pageSizeGuess, pageSizeGuess + PAGE_HEADER_BYTES + META_BYTES))?.pageSize ===
      pageSizeGuess,
  );
}

function hasMagic(bytes: Uint8Array): boolean {
  return startsWith(bytes.subarray(PAGE_HEADER_BYTES), MAGIC);
}

/** Reads the current metadata. Returns undefined if both meta pages are damaged. */
export function* readBoltMeta(): ReadSteps<BoltMeta | undefined> {
  const first = decodeMeta(yield { position: 0, length: PAGE_HEADER_BYTES + META_BYTES });
  // The offset of the second meta page is the page size. If the first is damaged, that size is unknown, so try each.
  const candidatePageSizes = first === undefined ? PAGE_SIZES : [first.pageSize];
  for (const position of candidatePageSizes) {
    const second = decodeMeta(yield { position, length: PAGE_HEADER_BYTES + META_BYTES });
    if (second === undefined) continue;
    if (first === undefined) return second;
    return { ...(second.transactionId > first.transactionId ? second : first), areBothCopiesIntact: true };
  }
  return first;
}

export function* readBoltPage(pageId: number, { pageSize }: PageLayout): ReadSteps<BoltPage> {
  const position = pageId * pageSize;
  let bytes = yield { position, length: pageSize };
  if (bytes.length < pageSize) return TRUNCATED_PAGE;
  const id = getUint64(bytes, 0);
  if (id !== pageId) return { type: 'damaged', reason: `Page expected to be: ${pageId}, but self identifies as ${id}` };
  const length = pageSize * (1 + getUint32(bytes, 12));
  if (length > OVERFLOW_PAGE_BYTES_MAX) return DAMAGED_PAGE;
  if (length > pageSize) bytes = yield { position, length };
  return bytes.length < length ? TRUNCATED_PAGE : decodeBoltPage(bytes, position);
}

/** Decodes a page, or the inline page of a small bucket. `position` is the offset of `bytes` in the file. */
export function decodeBoltPage(bytes: Uint8Array, position: number): BoltPage {
  if (bytes.length < PAGE_HEADER_BYTES) return DAMAGED_PAGE;
  const flags = getUint32(bytes, 8) & 0xffff;
  const elementCount = getUint32(bytes, 8) >>> 16;
  if (PAGE_HEADER_BYTES + elementCount * ELEMENT_HEADER_BYTES > bytes.length) return DAMAGED_PAGE;
  const elementOffsets: number[] = [];
  for (let i = 0; i < elementCount; i++) elementOffsets.push(PAGE_HEADER_BYTES + i * ELEMENT_HEADER_BYTES);
  if (flags === BRANCH_FLAG) {
    const children = elementOffsets.map((elementOffset) => {
      const keyStart = elementOffset + getUint32(bytes, elementOffset);
      return {
        key: bytes.subarray(keyStart, keyStart + getUint32(bytes, elementOffset + 4)),
        pageId: getUint64(bytes, elementOffset + 8),
      };
    });
    return elementCount > 0 ? { type: 'branch', bytes: bytes.length, children } : DAMAGED_PAGE;
  }
  if (flags !== LEAF_FLAG) return DAMAGED_PAGE;
  const items: BoltItem[] = [];
  for (const elementOffset of elementOffsets) {
    const keyStart = elementOffset + getUint32(bytes, elementOffset + 4);
    const valueStart = keyStart + getUint32(bytes, elementOffset + 8);
    const valueEnd = valueStart + getUint32(bytes, elementOffset + 12);
    if (valueEnd > bytes.length) return DAMAGED_PAGE;
    items.push({
      key: bytes.subarray(keyStart, valueStart),
      value: bytes.subarray(valueStart, valueEnd),
      valueOffset: position + valueStart,
      isBucket: (getUint32(bytes, elementOffset) & 1) === 1,
    });
  }
  return { type: 'leaf', bytes: bytes.length, items };
}

/** Decodes one meta page, or returns undefined if it is damaged. `readBoltMeta` sets `areBothCopiesIntact`. */
function decodeMeta(bytes: Uint8Array): BoltMeta | undefined {
  if (bytes.length < PAGE_HEADER_BYTES + META_BYTES || !hasMagic(bytes)) return undefined;
  const meta = bytes.subarray(PAGE_HEADER_BYTES);
  const view = new DataView(meta.buffer, meta.byteOffset, META_BYTES);
  const pageSize = getUint32(meta, 8);
  const hasValidChecksum = view.getBigUint64(56, true) === computeFnv1a(meta.subarray(0, 56));
  if (!hasValidChecksum || getUint32(meta, 4) !== FORMAT_VERSION || !PAGE_SIZES.includes(pageSize)) return undefined;
  return {
    pageSize,
    rootPageId: getUint64(meta, 16),
    freeListPageId: view.getBigInt64(32, true) === -1n ? undefined : getUint64(meta, 32),
    transactionId: getUint64(meta, 48),
    pageCount: getUint64(meta, 40),
    areBothCopiesIntact: false,
  };
}

/** Computes the 64-bit FNV-1a hash, which bbolt uses as the checksum of a meta page. */
export function computeFnv1a(bytes: Uint8Array): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash;
}
