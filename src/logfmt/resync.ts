// Resynchronizes a log scan after damage: finds the next valid frame, within a bounded amount of work. A frame is the
// checksummed record of one entry, and SIZE is the header field with the length of its command (see `frame.ts`).

import { BATCH_BYTES_MAX, FRAME_COMMAND_BYTES_MAX, INDEX_MAX } from '../lib/limits.ts';
import { crc32 } from './crc.ts';
import type { DamageEvidence } from './damage.ts';
import { FRAME_BYTES_MIN, FRAME_FIELD_OFFSETS, FRAME_HEADER_BYTES } from './frame.ts';
import { countPlausibleFields, isPlausibleSize, isPlausibleTerm, readFrameHeader } from './frame-header.ts';
import type { FileWindow, ReadSteps } from './window.ts';

export interface NextFrame {
  readonly offset: number;
  readonly index: bigint;
}

export type DamageStart = Pick<
  DamageEvidence,
  'offset' | 'header' | 'expected' | 'dataEnd' | 'fileIdentity' | 'sizeWithoutBitFlip'
>;

/** The maximum index distance between the damaged frame and the next valid frame. */
const INDEX_JUMP_MAX = 2 ** 24;

/** A frame may end in zeros, but SIZE is never 0. So a frame starts at least this far before the trailing zeros. */
const FRAME_NONZERO_BYTES_MIN = FRAME_FIELD_OFFSETS.size + 1;

const UINT32_RANGE = 0x1_0000_0000;

/**
 * Limits the work that damage can cause. With ordinary damage, a scan reads the file about three times, and failed
 * checksums cover it about once. A malicious file can have a plausible header every few bytes, each with 2 MiB to read
 * and check. Once the work exceeds a limit that is linear in the file length, the search stops and the rest of the
 * file is reported as one damaged region.
 */
export class WorkBudget {
  readonly #window: FileWindow;
  readonly #bytesMax: number;
  #failedChecksumBytes = 0;

  constructor(window: FileWindow) {
    this.#window = window;
    this.#bytesMax = 64 * BATCH_BYTES_MAX + 16 * window.fileBytes;
  }

  chargeFailedChecksum(bytes: number): void {
    this.#failedChecksumBytes += bytes;
  }

  get isExhausted(): boolean {
    return this.#failedChecksumBytes + this.#window.bytesRead > this.#bytesMax;
  }
}

/** Returns the offset just past the last nonzero byte of the file, or `startOffset` if only zeros follow it. */
export function* findDataEnd(window: FileWindow, startOffset: number): ReadSteps<number> {
  const zeros = new Uint8Array(window.chunkBytes);
  let end = window.fileBytes;
  while (end > startOffset) {
    const start = Math.max(startOffset, end - window.chunkBytes);
    yield* window.load(start, end - start, 0); // No read-ahead, because this reads backwards.
    const bytes = window.bytes.subarray(start - window.chunkOffset, end - window.chunkOffset);
    // etcd preallocates 64 MB of zeros, which a native comparison skips many times faster than a loop.
    if (Buffer.compare(bytes, zeros.subarray(0, bytes.length)) !== 0)
      return start + bytes.findLastIndex((byte) => byte !== 0) + 1;
    // The read may have found that the file has shrunk.
    end = Math.min(start, window.fileBytes);
  }
  return startOffset;
}

/**
 * Finds the next valid frame after damage, or returns undefined if there is none.
 *
 * A command can contain the bytes of a complete frame, so a valid checksum is not enough. If the SIZE of the damaged
 * frame points to a frame with the next index, that frame is chosen, which skips whatever the command contains.
 * Otherwise the search looks for a frame that continues the log and is "confirmed": followed by a plausible header.
 */
export function* findNextFrame(
  window: FileWindow,
  damage: DamageStart,
  budget: WorkBudget,
): ReadSteps<NextFrame | undefined> {
  const adjacent = yield* findFrameBySize(window, damage);
  if (adjacent !== undefined) return adjacent;
  let firstUnconfirmed: Candidate | undefined;
  // If the damage is one flipped bit, the frame's true SIZE is known, and the search starts after the frame.
  const { sizeWithoutBitFlip } = damage;
  let offset = damage.offset + (sizeWithoutBitFlip === undefined ? 1 : FRAME_HEADER_BYTES + sizeWithoutBitFlip);
  while (offset + FRAME_NONZERO_BYTES_MIN <= damage.dataEnd && !budget.isExhausted) {
    if (!(yield* window.load(offset, FRAME_HEADER_BYTES))) break;
    const headerOffset = findPlausibleHeader(window, offset, damage);
    if (headerOffset === undefined) {
      offset = window.chunkOffset + window.bytes.length - FRAME_HEADER_BYTES + 1;
      continue;
    }
    offset = headerOffset;
    const candidate = yield* readCandidate(window, offset, budget);
    if (candidate !== undefined) {
      if (yield* hasPlausibleSuccessor(window, candidate, damage.dataEnd)) {
        return firstUnconfirmed !== undefined && canPrecede(firstUnconfirmed, candidate) ? firstUnconfirmed : candidate;
      }
      firstUnconfirmed ??= candidate;
    }
    offset++;
  }
  return budget.isExhausted ? undefined : firstUnconfirmed;
}

/** A frame with a valid checksum, which may still turn out to be part of another frame's command. */
interface Candidate extends NextFrame {
  readonly term: bigint;
  readonly endOffset: number;
}

/** Returns the frame that the damaged frame's SIZE points to, if its term, index and size are all plausible. */
function* findFrameBySize(window: FileWindow, damage: DamageStart): ReadSteps<NextFrame | undefined> {
  const { header, expected, sizeWithoutBitFlip } = damage;
  const size = sizeWithoutBitFlip ?? header.size;
  const offset = damage.offset + FRAME_HEADER_BYTES + size;
  // `fileIdentity` is `log` once a valid frame was found. Until then, the header may be arbitrary bytes.
  const canTrustHeader = damage.fileIdentity === 'log' || sizeWithoutBitFlip !== undefined;
  if (!canTrustHeader || expected.index === undefined || !isPlausibleSize(size)) return undefined;
  if (offset + FRAME_NONZERO_BYTES_MIN > damage.dataEnd) return undefined;
  const nextHeader = yield* readFrameHeader(window, offset);
  const expectedNext = { index: expected.index + 1n, termMin: expected.termMin };
  if (countPlausibleFields(nextHeader, expectedNext) < 3) return undefined;
  return offset + FRAME_HEADER_BYTES + nextHeader.size <= window.fileBytes
    ? { offset, index: nextHeader.index }
    : undefined;
}

/** Finds the next header in the current chunk that could continue the log. For speed, it computes no checksums. */
function findPlausibleHeader(window: FileWindow, offset: number, damage: DamageStart): number | undefined {
  const { view, chunkOffset } = window;
  const lastBufferOffset = Math.min(
    view.byteLength - FRAME_HEADER_BYTES,
    damage.dataEnd - chunkOffset - FRAME_NONZERO_BYTES_MIN,
  );
  const { expected } = damage;
  const indexMin = expected.index === undefined ? 1 : Number(expected.index);
  const indexMax = expected.index === undefined ? INDEX_MAX : indexMin + INDEX_JUMP_MAX;
  for (let bufferOffset = offset - chunkOffset; bufferOffset <= lastBufferOffset; bufferOffset++) {
    const size = view.getUint32(bufferOffset + FRAME_FIELD_OFFSETS.size, true);
    if (size === 0 || size > FRAME_COMMAND_BYTES_MAX) continue;
    // Inexact above 2^53, which is acceptable because the checksum is verified later.
    const index =
      view.getUint32(bufferOffset + FRAME_FIELD_OFFSETS.index + 4, true) * UINT32_RANGE +
      view.getUint32(bufferOffset + FRAME_FIELD_OFFSETS.index, true);
    if (index < indexMin || index > indexMax) continue;
    if (chunkOffset + bufferOffset + FRAME_HEADER_BYTES + size > window.fileBytes) continue;
    if (isPlausibleTerm(view.getBigUint64(bufferOffset + FRAME_FIELD_OFFSETS.term, true), expected.termMin))
      return chunkOffset + bufferOffset;
  }
  return undefined;
}

function* readCandidate(window: FileWindow, offset: number, budget: WorkBudget): ReadSteps<Candidate | undefined> {
  const header = yield* readFrameHeader(window, offset);
  const length = FRAME_HEADER_BYTES + header.size;
  if (!isPlausibleSize(header.size) || !(yield* window.load(offset, length))) return undefined;
  const bufferOffset = offset - window.chunkOffset;
  if (crc32(window.bytes, bufferOffset + FRAME_FIELD_OFFSETS.term, bufferOffset + length) !== header.crc) {
    budget.chargeFailedChecksum(length);
    return undefined;
  }
  return { offset, index: header.index, term: header.term, endOffset: offset + length };
}

/** Whether a candidate is followed by a plausible header (one field may be damaged), by zeros, or by the end of the data. */
function* hasPlausibleSuccessor(window: FileWindow, candidate: Candidate, dataEnd: number): ReadSteps<boolean> {
  if (candidate.endOffset + FRAME_HEADER_BYTES > dataEnd) return true;
  const header = yield* readFrameHeader(window, candidate.endOffset);
  if (header.crc === 0 && header.term === 0n && header.index === 0n && header.size === 0) return true;
  return countPlausibleFields(header, { index: candidate.index + 1n, termMin: candidate.term }) >= 2;
}

/** Whether the skipped indexes fit in the bytes between two candidates. If not, `earlier` is part of a command. */
function canPrecede(earlier: Candidate, later: Candidate): boolean {
  const missingEntries = later.index - earlier.index - 1n;
  return (
    missingEntries >= 0n &&
    earlier.term <= later.term &&
    missingEntries * BigInt(FRAME_BYTES_MIN) <= later.offset - earlier.endOffset
  );
}
