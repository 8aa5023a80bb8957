import { BATCH_BYTES_MAX, FRAME_COMMAND_BYTES_MAX, INDEX_MAX } from '../lib/limits.ts';
import { crc32 } from './crc.ts';
import type { Evidence } from './damage.ts';
import { FRAME_BYTES_MIN, FRAME_FIELDS, FRAME_HEADER_BYTES } from './frame.ts';
import { isPlausibleSize, isPlausibleTerm, plausibleFields, readHeader } from './header.ts';
import type { Reading, Window } from './window.ts';

/** The next valid frame after damage. */
export interface NextFrame {
  readonly offset: number;
  readonly index: bigint;
}

/** Where damage begins, and what is known about it. */
export type ResyncStart = Pick<
  Evidence,
  'offset' | 'header' | 'expected' | 'dataEnd' | 'trust' | 'sizeIfFlipped'
>;

/** The next valid frame may be at most this many entries further on. */
const INDEX_JUMP_MAX = 2 ** 24;

/** A frame has a nonzero byte at least in SIZE. Its command may be zeros. */
const NONZERO_BYTES_MIN = FRAME_FIELDS.size + 1;

const UINT32_RANGE = 0x1_0000_0000;

/**
 * Limits the work that damage can cause. A normal file costs about three times its length in reads, and once its length
 * in failed checksums. A hostile file can have a plausible header every few bytes, each with 2 MiB to read and check.
 * If the work exceeds a limit that is linear in the length of the file, the search ends and the rest of the file is
 * reported as one damage.
 */
export class WorkBudget {
  readonly #window: Window;
  readonly #bytesMax: number;
  #failedBytes = 0;

  constructor(window: Window, bytesMax: number = 64 * BATCH_BYTES_MAX + 16 * window.fileBytes) {
    this.#window = window;
    this.#bytesMax = bytesMax;
  }

  /** Counts a failed checksum over this many bytes. */
  failed(bytes: number): void {
    this.#failedBytes += bytes;
  }

  get isSpent(): boolean {
    return this.#failedBytes + this.#window.bytesRead > this.#bytesMax;
  }
}

/** The end of the last byte after `from` that is not zero; `from` if there is none. */
export function* findDataEnd(window: Window, from: number): Reading<number> {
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
 * Finds the next valid frame after damage; undefined if there is none.
 *
 * A command can contain the bytes of a whole frame, so a valid checksum is not enough. If the SIZE of the damaged frame
 * leads to a frame with the next index, that is the one: this skips whatever the command contains. Otherwise this
 * searches for a frame that continues the log, and is itself followed by a plausible one.
 */
export function* findNextFrame(
  window: Window,
  start: ResyncStart,
  budget: WorkBudget,
): Reading<NextFrame | undefined> {
  const follower = yield* frameBehind(window, start);
  if (follower !== undefined) return follower;
  let unconfirmed: Candidate | undefined;
  const { sizeIfFlipped } = start;
  let offset = start.offset + (sizeIfFlipped === undefined ? 1 : FRAME_HEADER_BYTES + sizeIfFlipped);
  while (offset + NONZERO_BYTES_MIN <= start.dataEnd && !budget.isSpent) {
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
  return budget.isSpent ? undefined : unconfirmed;
}

interface Candidate extends NextFrame {
  readonly term: bigint;
  readonly end: number;
}

/** The frame to which the SIZE of the damaged frame leads, if its header is exactly as expected. */
function* frameBehind(window: Window, start: ResyncStart): Reading<NextFrame | undefined> {
  const { header, expected, sizeIfFlipped } = start;
  const size = sizeIfFlipped ?? header.size;
  const offset = start.offset + FRAME_HEADER_BYTES + size;
  const isFrame = start.trust === 'log' || sizeIfFlipped !== undefined;
  if (!isFrame || expected.index === undefined || !isPlausibleSize(size)) return undefined;
  if (offset + NONZERO_BYTES_MIN > start.dataEnd) return undefined;
  const behind = yield* readHeader(window, offset);
  const next = { index: expected.index + 1n, termMin: expected.termMin };
  if (plausibleFields(behind, next) < 3) return undefined;
  return offset + FRAME_HEADER_BYTES + behind.size <= window.fileBytes
    ? { offset, index: behind.index }
    : undefined;
}

/**
 * The next offset in the current chunk whose header could continue the log. A few comparisons reject nearly every
 * offset, so the search is about as fast as reading.
 */
function findPlausibleHeader(window: Window, offset: number, start: ResyncStart): number | undefined {
  const { view, base } = window;
  const last = Math.min(view.byteLength - FRAME_HEADER_BYTES, start.dataEnd - base - NONZERO_BYTES_MIN);
  const { expected } = start;
  const indexMin = expected.index === undefined ? 1 : Number(expected.index);
  const indexMax = expected.index === undefined ? INDEX_MAX : indexMin + INDEX_JUMP_MAX;
  for (let at = offset - base; at <= last; at++) {
    const size = view.getUint32(at + FRAME_FIELDS.size, true);
    if (size === 0 || size > FRAME_COMMAND_BYTES_MAX) continue;
    // Above 2^53 these comparisons are inexact, but then the checksum decides.
    const index =
      view.getUint32(at + FRAME_FIELDS.index + 4, true) * UINT32_RANGE +
      view.getUint32(at + FRAME_FIELDS.index, true);
    if (index < indexMin || index > indexMax) continue;
    if (base + at + FRAME_HEADER_BYTES + size > window.fileBytes) continue;
    if (isPlausibleTerm(view.getBigUint64(at + FRAME_FIELDS.term, true), expected.termMin)) return base + at;
  }
  return undefined;
}

function* checkCandidate(window: Window, offset: number, budget: WorkBudget): Reading<Candidate | undefined> {
  const header = yield* readHeader(window, offset);
  const length = FRAME_HEADER_BYTES + header.size;
  if (!isPlausibleSize(header.size) || !(yield* window.load(offset, length))) return undefined;
  const at = offset - window.base;
  if (crc32(window.bytes, at + FRAME_FIELDS.term, at + length) !== header.crc) {
    budget.failed(length);
    return undefined;
  }
  return { offset, index: header.index, term: header.term, end: offset + length };
}

/** Whether a candidate is followed by a plausible header (one field may be damaged), by zeros, or by the end. */
function* isConfirmed(window: Window, candidate: Candidate, dataEnd: number): Reading<boolean> {
  if (candidate.end + FRAME_HEADER_BYTES > dataEnd) return true;
  const header = yield* readHeader(window, candidate.end);
  if (header.crc === 0 && header.term === 0n && header.index === 0n && header.size === 0) return true;
  return plausibleFields(header, { index: candidate.index + 1n, termMin: candidate.term }) >= 2;
}

/** Whether the entries between two candidates fit between them. If not, the earlier one is inside a command. */
function canPrecede(earlier: Candidate, later: Candidate): boolean {
  const between = later.index - earlier.index - 1n;
  return (
    between >= 0n &&
    earlier.term <= later.term &&
    between * BigInt(FRAME_BYTES_MIN) <= later.offset - earlier.end
  );
}
