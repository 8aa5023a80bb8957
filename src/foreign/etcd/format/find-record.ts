// Reads records from an etcd WAL file, and finds the next record after damage. Checksums are chained: each record's
// CRC continues from the CRC of the previous record. A `FileWindow` buffers one chunk of the file.

import { getUint32 } from '../../../lib/bytes.ts';
import { crc32c } from '../../../logfmt/crc.ts';
import type { FileWindow, ReadSteps } from '../../../logfmt/window.ts';
import { decodeRecordHead, LENGTH_FIELD_BYTES, RECORD_HEAD_BYTES, type RecordHead } from './wal-record.ts';

const SECTOR_BYTES = 512;

/** A complete WAL record. `data` is a view of the window's buffer. */
export interface WalRecord {
  readonly offset: number;
  readonly head: RecordHead;
  readonly data: Uint8Array;
}

/** Reads the record at `offset`, without verifying its checksum. Returns undefined if it is malformed or incomplete. */
export function* readWalRecord(window: FileWindow, offset: number): ReadSteps<WalRecord | undefined> {
  yield* window.load(offset, Math.min(RECORD_HEAD_BYTES, window.fileBytes - offset));
  const head = decodeRecordHead(window.bytes, offset - window.chunkOffset);
  return head?.hasValidLength === true && (yield* window.load(offset, head.recordBytes))
    ? getBufferedRecord(window, offset)
    : undefined;
}

/** The fast path of `readWalRecord`: nearly all records are already buffered, and creating a generator is slow. */
export function getBufferedRecord(window: FileWindow, offset: number): WalRecord | undefined {
  if (!window.contains(offset, RECORD_HEAD_BYTES) && !window.contains(offset, window.fileBytes - offset))
    return undefined;
  const head = decodeRecordHead(window.bytes, offset - window.chunkOffset);
  if (head?.hasValidLength !== true || !window.contains(offset, head.recordBytes)) return undefined;
  const dataStart = offset - window.chunkOffset + head.dataOffset;
  return { offset, head, data: window.bytes.subarray(dataStart, dataStart + head.dataBytes) };
}

interface RecordSearch {
  readonly fromOffset: number;
  /** The offset at which the file's trailing zeros begin. */
  readonly dataEndOffset: number;
  /** The candidate checksums that the next record's CRC may continue from. */
  readonly previousCrcs: readonly number[];
}

/**
 * Finds the next record after damage, and the checksum that its CRC continues from, if known. A stored value can look
 * like a record, so a candidate counts only if its CRC chains to one of `previousCrcs` or to the following record, or
 * if no data follows it. `budget` limits the bytes to checksum.
 */
export function* findNextRecord(
  window: FileWindow,
  { fromOffset, dataEndOffset, previousCrcs }: RecordSearch,
  budget: { bytesLeft: number },
): ReadSteps<{ readonly offset: number; readonly previousCrc: number | undefined } | undefined> {
  // Records are aligned to 8 bytes.
  for (let offset = fromOffset; offset < dataEndOffset && budget.bytesLeft > 0; offset += 8) {
    const candidate = yield* readWalRecord(window, offset);
    if (candidate === undefined) continue;
    const { head, data } = candidate;
    budget.bytesLeft -= (previousCrcs.length + 1) * head.recordBytes;
    const { crc, type } = head;
    // A record of type `crc` has no data: it only repeats the running checksum.
    const previousCrc = type === 'crc' ? crc : previousCrcs.find((seed) => crc32c(data, seed) === crc);
    if (previousCrc !== undefined) return { offset, previousCrc };
    const candidateEndOffset = offset + head.recordBytes;
    const successor = candidateEndOffset < dataEndOffset ? yield* readWalRecord(window, candidateEndOffset) : undefined;
    budget.bytesLeft -= successor?.head.recordBytes ?? 0;
    const isConfirmed =
      successor === undefined
        ? candidateEndOffset >= dataEndOffset
        : successor.head.crc === (successor.head.type === 'crc' ? crc : crc32c(successor.data, crc));
    if (isConfirmed) return { offset, previousCrc: undefined };
  }
  return undefined;
}

/** Like etcd's isTornEntry: a record is torn if it extends past the end of the file, or has an all-zero sector. */
export function* isTornRecord(window: FileWindow, offset: number): ReadSteps<boolean> {
  if (!(yield* window.load(offset, LENGTH_FIELD_BYTES))) return true;
  const windowOffset = offset - window.chunkOffset;
  // Mask out the highest byte, which encodes the padding.
  const length =
    getUint32(window.bytes, windowOffset) + (getUint32(window.bytes, windowOffset + 4) & 0xffffff) * 2 ** 32;
  // A zero length is preallocated space.
  if (length === 0) return true;
  const end = offset + LENGTH_FIELD_BYTES + length;
  if (end > window.fileBytes) return true;
  for (let from = offset + LENGTH_FIELD_BYTES; from < end;) {
    const to = Math.min(end, (Math.floor(from / SECTOR_BYTES) + 1) * SECTOR_BYTES);
    if (yield* window.isAllZeros(from, to)) return true;
    from = to;
  }
  return false;
}
