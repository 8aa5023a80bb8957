import { getUint32, startsWith } from '../../../../lib/bytes.ts';
import { crc32c } from '../../../../logfmt/containers/crc32c.ts';
import type { FileWindow, Reading } from '../../../../logfmt/window.ts';

/**
 * A segment of raft-wal (https://github.com/hashicorp/raft-wal), little-endian: a header with a magic number (uint64), the
 * index of its first entry, its id and the encoding of its entries (uint64 each), then frames. A frame has its type (a
 * byte), three zeros, its length without this head (uint32), and is filled up to a multiple of 8 bytes. All frames that were
 * written together end with one of type `commit`. It has, instead of a length, the CRC-32C of everything since the commit
 * before, which for the first includes the header.
 */
const HEADER_BYTES = 32;
const FRAME_HEAD_BYTES = 8;
const ENTRY = 1;
const INDEX = 2;
const COMMIT = 3;

/** 0x58EB6B0D */
const MAGIC = Uint8Array.of(0x0d, 0x6b, 0xeb, 0x58, 0, 0, 0, 0);

/** raft-wal refuses longer entries. */
const FRAME_BYTES_MAX = 64 * 1024 * 1024;

export function isSegment(bytes: Uint8Array): boolean {
  return startsWith(bytes, MAGIC);
}

/** An entry as the file has it. */
export interface Frame {
  readonly offset: number;
  readonly frameBytes: number;
  readonly data: Uint8Array;
}

/** What was written together. */
export interface Batch {
  readonly entries: readonly Frame[];
  readonly end: number;
  readonly crc: number;
  readonly isIntact: boolean;
}

/** The batch at an offset; undefined if its frames do not lead to a commit. Counts what it reads in `budget`. */
export function* batchAt(
  window: FileWindow,
  start: number,
  budget: { bytesLeft: number },
): Reading<Batch | undefined> {
  const entries: Frame[] = [];
  let offset = start;
  let crc = 0;
  if (start === 0) {
    if (!(yield* window.load(0, HEADER_BYTES))) return undefined;
    crc = crc32c(window.bytes.subarray(0, HEADER_BYTES));
    offset = HEADER_BYTES;
  }
  while (budget.bytesLeft > 0 && (yield* window.load(offset, FRAME_HEAD_BYTES))) {
    const at = offset - window.base;
    const type = getUint32(window.bytes, at);
    const value = getUint32(window.bytes, at + 4);
    if (type === COMMIT)
      return { entries, end: offset + FRAME_HEAD_BYTES, crc: value, isIntact: value === crc };
    const bytes = frameBytes(value);
    const isFrame = (type === ENTRY || type === INDEX) && bytes <= FRAME_BYTES_MAX;
    if (!isFrame || !(yield* window.load(offset, bytes))) return undefined;
    budget.bytesLeft -= bytes;
    const frame = window.bytes.subarray(offset - window.base, offset - window.base + bytes);
    crc = crc32c(frame, crc);
    if (type === ENTRY) entries.push({ offset, frameBytes: bytes, data: dataIn(frame) });
    offset += bytes;
  }
  return undefined;
}

/** The frame of an entry at the start of some bytes. */
export function frameIn(bytes: Uint8Array, offset: number): Frame | undefined {
  const length = frameBytesIn(bytes);
  if (getUint32(bytes, 0) !== ENTRY || length > bytes.length) return undefined;
  return { offset, frameBytes: length, data: dataIn(bytes) };
}

/** The length of the frame at the start of some bytes. */
export function frameBytesIn(bytes: Uint8Array): number {
  return Math.min(FRAME_BYTES_MAX, frameBytes(getUint32(bytes, 4)));
}

function frameBytes(dataBytes: number): number {
  return FRAME_HEAD_BYTES + Math.ceil(dataBytes / 8) * 8;
}

function dataIn(frame: Uint8Array): Uint8Array {
  return frame.subarray(FRAME_HEAD_BYTES, FRAME_HEAD_BYTES + getUint32(frame, 4));
}
