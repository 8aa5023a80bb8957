import { getUint32, getUint64, startsWith } from '../../lib/bytes.ts';
import type { Reading } from '../window.ts';

/**
 * The pages of a bbolt file (https://github.com/etcd-io/bbolt), little-endian. A page begins with id (uint64), flags
 * (uint16), count (uint16) and overflow (uint32: how many pages more it takes). Pages 0 and 1 are copies of the metadata;
 * the one with the higher transaction number counts. All others are a B+ tree. A transaction writes the pages that it
 * changes to other places.
 */
const PAGE_HEADER_BYTES = 16;
const BRANCH = 0x01;
const LEAF = 0x02;

/** 0xED0CDAED */
const MAGIC = Uint8Array.of(0xed, 0xda, 0x0c, 0xed);
const META_BYTES = 64;

/** Flags, position, length of the key and length of the value; in a branch: position, length of the key and page. */
const ELEMENT_BYTES = 16;

const PAGE_SIZE_MIN = 1024;
const PAGE_SIZE_MAX = 65_536;

/** The longest page that is read. Raft's entries are shorter. */
const LONG_PAGE_BYTES_MAX = 64 * 1024 * 1024;

export interface Meta {
  readonly pageSize: number;
  /** The page with the names of all buckets. */
  readonly rootPage: number;
  readonly transaction: number;
  /** The file has this many pages in use or free. */
  readonly pageCount: number;
  /** Both copies are intact, so this is the last transaction. */
  readonly isLast: boolean;
}

/** A key and its value in a leaf. */
export interface Item {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Where the value is in the file. */
  readonly valueAt: number;
  /** The value is a bucket. */
  readonly isBucket: boolean;
}

/** The children of a branch: the first key that each can have, and its page. */
interface Child {
  readonly key: Uint8Array;
  readonly page: number;
}

export type Page =
  | { readonly type: 'leaf'; readonly bytes: number; readonly items: readonly Item[] }
  | { readonly type: 'branch'; readonly bytes: number; readonly children: readonly Child[] }
  | {
      readonly type: 'damaged';
      /** In the words of bbolt, where it has some. */
      readonly why?: string;
    };

const DAMAGED = { type: 'damaged' } as const;
const OUTSIDE = { type: 'damaged', why: 'the file ends before it' } as const;

/** The start of a file up to here shows whether it is one of bbolt, also if the first copy of its metadata is lost. */
export const BOLT_HEAD_BYTES: number = PAGE_SIZE_MAX + PAGE_HEADER_BYTES + META_BYTES;

/** Whether some bytes are the start of a bbolt file: `BOLT_HEAD_BYTES`, if it has as many. */
export function isBolt(bytes: Uint8Array): boolean {
  if (hasMagic(bytes)) return true;
  return powersOfTwo(PAGE_SIZE_MIN, PAGE_SIZE_MAX).some(
    (position) =>
      metaIn(bytes.subarray(position, position + PAGE_HEADER_BYTES + META_BYTES))?.pageSize === position,
  );
}

function hasMagic(bytes: Uint8Array): boolean {
  return startsWith(bytes.subarray(PAGE_HEADER_BYTES), MAGIC);
}

/** The metadata in force; undefined if both copies are damaged. */
export function* readMeta(): Reading<Meta | undefined> {
  const first = metaIn(yield { position: 0, length: PAGE_HEADER_BYTES + META_BYTES });
  // If the first copy is damaged, its size of pages is not known.
  const sizes = first === undefined ? powersOfTwo(PAGE_SIZE_MIN, PAGE_SIZE_MAX) : [first.pageSize];
  for (const position of sizes) {
    const second = metaIn(yield { position, length: PAGE_HEADER_BYTES + META_BYTES });
    if (second === undefined) continue;
    if (first === undefined) return second;
    return { ...(second.transaction > first.transaction ? second : first), isLast: true };
  }
  return first;
}

export function* readPage(number: number, { pageSize }: Meta): Reading<Page> {
  const position = number * pageSize;
  let bytes = yield { position, length: pageSize };
  if (bytes.length < pageSize) return OUTSIDE;
  const id = getUint64(bytes, 0);
  if (id !== number)
    return { type: 'damaged', why: `Page expected to be: ${number}, but self identifies as ${id}` };
  const length = pageSize * (1 + getUint32(bytes, 12));
  if (length > LONG_PAGE_BYTES_MAX) return DAMAGED;
  if (length > pageSize) bytes = yield { position, length };
  return bytes.length < length ? OUTSIDE : pageIn(bytes, position);
}

/** A page in some bytes, which are at `position` in the file. A small bucket is a page inside a value. */
export function pageIn(bytes: Uint8Array, position: number): Page {
  if (bytes.length < PAGE_HEADER_BYTES) return DAMAGED;
  const flags = getUint32(bytes, 8) & 0xffff;
  const count = getUint32(bytes, 8) >>> 16;
  if (PAGE_HEADER_BYTES + count * ELEMENT_BYTES > bytes.length) return DAMAGED;
  const starts = Array.from({ length: count }, (_, i) => PAGE_HEADER_BYTES + i * ELEMENT_BYTES);
  if (flags === BRANCH) {
    const children = starts.map((at) => {
      const start = at + getUint32(bytes, at);
      return { key: bytes.subarray(start, start + getUint32(bytes, at + 4)), page: getUint64(bytes, at + 8) };
    });
    return count > 0 ? { type: 'branch', bytes: bytes.length, children } : DAMAGED;
  }
  if (flags !== LEAF) return DAMAGED;
  const items: Item[] = [];
  for (const at of starts) {
    const start = at + getUint32(bytes, at + 4);
    const valueStart = start + getUint32(bytes, at + 8);
    const end = valueStart + getUint32(bytes, at + 12);
    if (end > bytes.length) return DAMAGED;
    items.push({
      key: bytes.subarray(start, valueStart),
      value: bytes.subarray(valueStart, end),
      valueAt: position + valueStart,
      isBucket: (getUint32(bytes, at) & 1) === 1,
    });
  }
  return { type: 'leaf', bytes: bytes.length, items };
}

function metaIn(bytes: Uint8Array): Meta | undefined {
  if (bytes.length < PAGE_HEADER_BYTES + META_BYTES || !hasMagic(bytes)) return undefined;
  const meta = bytes.subarray(PAGE_HEADER_BYTES);
  const view = new DataView(meta.buffer, meta.byteOffset, META_BYTES);
  const pageSize = getUint32(meta, 8);
  const isValid = view.getBigUint64(56, true) === fnv1a(meta.subarray(0, 56));
  if (!isValid || !powersOfTwo(PAGE_SIZE_MIN, PAGE_SIZE_MAX).includes(pageSize)) return undefined;
  return {
    pageSize,
    rootPage: getUint64(meta, 16),
    transaction: getUint64(meta, 48),
    pageCount: getUint64(meta, 40),
    isLast: false,
  };
}

/** FNV-1a, 64 bits. */
function fnv1a(bytes: Uint8Array): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash;
}

function powersOfTwo(from: number, to: number): readonly number[] {
  const powers: number[] = [];
  for (let power = from; power <= to; power *= 2) powers.push(power);
  return powers;
}
