import { getUint32, startsWith } from '../../../lib/bytes.ts';
import { crc32c } from '../../../logfmt/crc.ts';
import type { FileWindow, ReadSteps } from '../../../logfmt/window.ts';

/**
 * The size of the header of a raft-wal segment (https://github.com/hashicorp/raft-wal). Segments are little-endian.
 *
 * The header has four uint64 fields: a magic number, the index of the first entry, the segment ID and the encoding of
 * the entries. Frames follow. Each has a type (one byte), three zeros, the length of its data (uint32), and the data,
 * padded to a multiple of 8 bytes.
 *
 * A batch of frames that were written together ends with a commit frame (unrelated to Raft's commit). Its length
 * field holds the CRC-32C of everything since the previous commit frame, which for the first batch includes the
 * header.
 */
const SEGMENT_HEADER_BYTES = 32;
const FRAME_HEADER_BYTES = 8;
const ENTRY_FRAME = 1;
/** The frame type of a sealed segment's table of entry offsets. This reader uses it only for the checksum. */
const INDEX_FRAME = 2;
const COMMIT_FRAME = 3;

/** The magic number 0x58EB6B0D, as a little-endian uint64. */
const MAGIC = Uint8Array.of(0x0d, 0x6b, 0xeb, 0x58, 0, 0, 0, 0);

/** raft-wal rejects longer entries. */
const FRAME_BYTES_MAX = 64 * 1024 * 1024;

/** `FIRSTINDEX-ID.wal`, with 20 decimal and 16 hexadecimal digits. */
const SEGMENT_NAME_PATTERN = /^(\d{20})-([0-9a-f]{16})\.wal$/;

export function isRaftWalSegment(bytes: Uint8Array): boolean {
  return startsWith(bytes, MAGIC);
}

/** The frame of one entry. */
export interface WalFrame {
  readonly offset: number;
  readonly frameBytes: number;
  readonly data: Uint8Array;
}

/** Frames that were written together, and share one checksum. */
export interface WalBatch {
  readonly entryFrames: readonly WalFrame[];
  readonly endOffset: number;
  /** Whether the stored checksum matches the frames. */
  readonly isIntact: boolean;
}

/** Reads a batch and charges its bytes to `budget`. Returns undefined if the frames do not end in a commit frame. */
export function* readWalBatch(
  window: FileWindow,
  startOffset: number,
  budget: { bytesLeft: number },
): ReadSteps<WalBatch | undefined> {
  const entryFrames: WalFrame[] = [];
  let offset = startOffset;
  let computedCrc = 0;
  if (startOffset === 0) {
    if (!(yield* window.load(0, SEGMENT_HEADER_BYTES))) return undefined;
    computedCrc = crc32c(window.bytes.subarray(0, SEGMENT_HEADER_BYTES));
    offset = SEGMENT_HEADER_BYTES;
  }
  while (budget.bytesLeft > 0 && (yield* window.load(offset, FRAME_HEADER_BYTES))) {
    const windowOffset = offset - window.chunkOffset;
    const type = getUint32(window.bytes, windowOffset);
    const lengthOrCrc = getUint32(window.bytes, windowOffset + 4);
    if (type === COMMIT_FRAME)
      return { entryFrames, endOffset: offset + FRAME_HEADER_BYTES, isIntact: lengthOrCrc === computedCrc };
    const frameBytes = computePaddedFrameBytes(lengthOrCrc);
    const isValidFrame = (type === ENTRY_FRAME || type === INDEX_FRAME) && frameBytes <= FRAME_BYTES_MAX;
    if (!isValidFrame || !(yield* window.load(offset, frameBytes))) return undefined;
    budget.bytesLeft -= frameBytes;
    const frame = window.bytes.subarray(offset - window.chunkOffset, offset - window.chunkOffset + frameBytes);
    computedCrc = crc32c(frame, computedCrc);
    if (type === ENTRY_FRAME) entryFrames.push({ offset, frameBytes, data: getFrameData(frame) });
    offset += frameBytes;
  }
  return undefined;
}

/** Decodes the entry frame that starts `bytes`, if there is a complete one. */
export function decodeWalFrame(bytes: Uint8Array): Omit<WalFrame, 'offset'> | undefined {
  const length = measureWalFrame(bytes);
  if (getUint32(bytes, 0) !== ENTRY_FRAME || length > bytes.length) return undefined;
  return { frameBytes: length, data: getFrameData(bytes) };
}

/** Returns the length of the frame at the start of `bytes`. */
export function measureWalFrame(bytes: Uint8Array): number {
  return Math.min(FRAME_BYTES_MAX, computePaddedFrameBytes(getUint32(bytes, 4)));
}

function computePaddedFrameBytes(dataBytes: number): number {
  return FRAME_HEADER_BYTES + Math.ceil(dataBytes / 8) * 8;
}

function getFrameData(frame: Uint8Array): Uint8Array {
  return frame.subarray(FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + getUint32(frame, 4));
}

export function parseWalSegmentName(name: string): { readonly firstIndex: bigint; readonly id: bigint } | undefined {
  const [, firstIndex, id] = SEGMENT_NAME_PATTERN.exec(name) ?? [];
  return firstIndex === undefined ? undefined : { firstIndex: BigInt(firstIndex), id: BigInt(`0x${id}`) };
}

export function formatWalSegmentName({ firstIndex, id }: { readonly firstIndex: number; readonly id: number }): string {
  return `${String(firstIndex).padStart(20, '0')}-${id.toString(16).padStart(16, '0')}.wal`;
}
