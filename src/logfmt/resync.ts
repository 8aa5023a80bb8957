// Resynchronizes a log scan after damage: finds the next valid frame, within a bounded amount of work.

import { BATCH_BYTES_MAX, FRAME_COMMAND_BYTES_MAX, INDEX_MAX } from '../lib/limits.ts';
import { crc32 } from './crc.ts';
import type { DamageEvidence } from './damage.ts';
import { FRAME_BYTES_MIN, FRAME_FIELDS, FRAME_HEADER_BYTES } from './frame.ts';
import { countPlausibleFields, isPlausibleSize, isPlausibleTerm, readFrameHeader } from './frame-header.ts';
import type { FileWindow, Reading } from './window.ts';

/** The next valid frame after damage. */
export interface NextFrame {
  readonly offset: number;
  readonly index: bigint;
}

/** The start of a damaged region, and what is known about it. */
export type ResyncStart = Pick<
  DamageEvidence,
  'offset' | 'header' | 'expected' | 'dataEnd' | 'trust' | 'sizeIfFlipped'
>;

/** The maximum index distance between the damaged frame and the next valid frame. */
const INDEX_JUMP_MAX = 2 ** 24;

/**
 * The shortest prefix of a frame that can hold all its nonzero bytes. SIZE is never zero, but the command may be all
 * zeros.
 */
const NONZERO_BYTES_MIN = FRAME_FIELDS.size + 1;

const UINT32_RANGE = 0x1_0000_0000;

/**
 * Limits the work that damage can cause. A normal file costs about three times its length in reads, and once its
 * length in failed checksums. A malicious file can have a plausible header every few bytes, each with 2 MiB to read
 * and check. Once the work exceeds a limit that is linear in the file length, the search stops and the rest of the
 * file is reported as one damaged region.
 */
export class WorkBudget {
  readonly #window: FileWindow;
  readonly #bytesMax: number;
  #failedBytes = 0;

  constructor(window: FileWindow, bytesMax: number = 64 * BATCH_BYTES_MAX + 16 * window.fileBytes) {
    this.#window = window;
    this.#bytesMax = bytesMax;
  }

  /** Charges the budget for a checksum over `bytes` bytes that did not match. */
  chargeFailedChecksum(bytes: number): void {
    this.#failedBytes += bytes;
  }

  get isExhausted(): boolean {
    return this.#failedBytes + this.#window.bytesRead > this.#bytesMax;
  }
}

/** Returns the offset just past the last nonzero byte of the file, or `from` if only zeros follow `from`. */
export function* findDataEnd(window: FileWindow, from: number): Reading<number> {
  let end = window.fileBytes;
  while (end > from) {
    const start = Math.max(from, end - window.chunkBytes);
    yield* window.load(start, end - start, 0);
    end = Math.min(end, window.fileBytes);
    for (let at = Math.min(end - window.base, window.bytes.length) - 1; at >= start - window.base; at--) {
      if (window.bytes[at] !== 0) return window.base + at + 1;
    }
    end = start;
  }
  return from;
}

/**
 * Finds the next valid frame after damage, or returns undefined if there is none.
 *
 * A command can contain the bytes of a complete frame, so a valid checksum is not enough. If the SIZE of the damaged
 * frame points to a frame with the next index, that frame is chosen, which skips whatever the command contains.
 * Otherwise the search looks for a frame that continues the log and is itself followed by a plausible frame.
 */
export function* findNextFrame(
  window: FileWindow,
  start: ResyncStart,
  budget: WorkBudget,
): Reading<NextFrame | undefined> {
  const adjacent = yield* findAdjacentFrame(window, start);
  if (adjacent !== undefined) return adjacent;
  let unconfirmed: Candidate | undefined;
  const { sizeIfFlipped } = start;
  let offset = start.offset + (sizeIfFlipped === undefined ? 1 : FRAME_HEADER_BYTES + sizeIfFlipped);
  while (offset + NONZERO_BYTES_MIN <= start.dataEnd && !budget.isExhausted) {
    if (!(yield* window.load(offset, FRAME_HEADER_BYTES))) break;
    const found = findPlausibleHeader(window, offset, start);
    if (found === undefined) {
      offset = window.base + window.bytes.length - FRAME_HEADER_BYTES + 1;
      continue;
    }
    offset = found;
    const candidate = yield* checkCandidate(window, offset, budget);
    if (candidate !== undefined) {
      if (yield* isConfirmed(window, candidate, start.dataEnd)) {
        return unconfirmed !== undefined && canPrecede(unconfirmed, candidate) ? unconfirmed : candidate;
      }
      unconfirmed ??= candidate;
    }
    offset++;
  }
  return budget.isExhausted ? undefined : unconfirmed;
}

interface Candidate extends NextFrame {
  readonly term: bigint;
  readonly end: number;
}

/** Returns the frame that the damaged frame's SIZE points to, if all its header fields are plausible. */
function* findAdjacentFrame(window: FileWindow, start: ResyncStart): Reading<NextFrame | undefined> {
  const { header, expected, sizeIfFlipped } = start;
  const size = sizeIfFlipped ?? header.size;
  const offset = start.offset + FRAME_HEADER_BYTES + size;
  const isFrame = start.trust === 'log' || sizeIfFlipped !== undefined;
  if (!isFrame || expected.index === undefined || !isPlausibleSize(size)) return undefined;
  if (offset + NONZERO_BYTES_MIN > start.dataEnd) return undefined;
  const nextHeader = yield* readFrameHeader(window, offset);
  const next = { index: expected.index + 1n, termMin: expected.termMin };
  if (countPlausibleFields(nextHeader, next) < 3) return undefined;
  return offset + FRAME_HEADER_BYTES + nextHeader.size <= window.fileBytes
    ? { offset, index: nextHeader.index }
    : undefined;
}

/**
 * Returns the next offset in the current chunk with a header that could continue the log. A few comparisons reject
 * nearly every offset, so the search is about as fast as reading.
 */
function findPlausibleHeader(window: FileWindow, offset: number, start: ResyncStart): number | undefined {
  const { view, base } = window;
  const last = Math.min(view.byteLength - FRAME_HEADER_BYTES, start.dataEnd - base - NONZERO_BYTES_MIN);
  const { expected } = start;
  const indexMin = expected.index === undefined ? 1 : Number(expected.index);
  const indexMax = expected.index === undefined ? INDEX_MAX : indexMin + INDEX_JUMP_MAX;
  for (let at = offset - base; at <= last; at++) {
    const size = view.getUint32(at + FRAME_FIELDS.size, true);
    if (size === 0 || size > FRAME_COMMAND_BYTES_MAX) continue;
    // These comparisons are inexact above 2^53, but the checksum has the final say.
    const index =
      view.getUint32(at + FRAME_FIELDS.index + 4, true) * UINT32_RANGE +
      view.getUint32(at + FRAME_FIELDS.index, true);
    if (index < indexMin || index > indexMax) continue;
    if (base + at + FRAME_HEADER_BYTES + size > window.fileBytes) continue;
    if (isPlausibleTerm(view.getBigUint64(at + FRAME_FIELDS.term, true), expected.termMin)) return base + at;
  }
  return undefined;
}

function* checkCandidate(
  window: FileWindow,
  offset: number,
  budget: WorkBudget,
): Reading<Candidate | undefined> {
  const header = yield* readFrameHeader(window, offset);
  const length = FRAME_HEADER_BYTES + header.size;
  if (!isPlausibleSize(header.size) || !(yield* window.load(offset, length))) return undefined;
  const at = offset - window.base;
  if (crc32(window.bytes, at + FRAME_FIELDS.term, at + length) !== header.crc) {
    budget.chargeFailedChecksum(length);
    return undefined;
  }
  return { offset, index: header.index, term: header.term, end: offset + length };
}

/**
 * Whether a candidate is followed by a plausible header (one field may be damaged), by zeros, or by the end of the
 * data.
 */
function* isConfirmed(window: FileWindow, candidate: Candidate, dataEnd: number): Reading<boolean> {
  if (candidate.end + FRAME_HEADER_BYTES > dataEnd) return true;
  const header = yield* readFrameHeader(window, candidate.end);
  if (header.crc === 0 && header.term === 0n && header.index === 0n && header.size === 0) return true;
  return countPlausibleFields(header, { index: candidate.index + 1n, termMin: candidate.term }) >= 2;
}

/**
 * Whether the entries missing between two candidates fit into the bytes between them. If not, the earlier candidate
 * is really part of a command.
 */
function canPrecede(earlier: Candidate, later: Candidate): boolean {
  const between = later.index - earlier.index - 1n;
  return (
    between >= 0n &&
    earlier.term <= later.term &&
    between * BigInt(FRAME_BYTES_MIN) <= later.offset - earlier.end
  );
}
