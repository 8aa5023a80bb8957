// Scans a log file for valid entries and damage. A frame is the checksummed record of one entry; CRC, TERM and SIZE
// are fields of its header (see `frame.ts`). A torn tail is a last write that a crash left unfinished.

import { BATCH_BYTES_MAX, PROBLEMS_KEPT_MAX, SCAN_CHUNK_BYTES } from '../lib/limits.ts';
import type { BatchCrcChecker } from './batch-crc.ts';
import { crc32 } from './crc.ts';
import {
  classifyDamage,
  countEntriesThatFit,
  type DamageEvidence,
  describeOrderViolation,
  getDeclaredFrameEnd,
  type Problem,
} from './damage.ts';
import { examineFrame } from './damaged-frame.ts';
import { FRAME_FIELD_OFFSETS, FRAME_HEADER_BYTES, type Position } from './frame.ts';
import { countPlausibleFields, isPlausibleSize, type RawFrameHeader, readFrameHeader } from './frame-header.ts';
import { type FrameCallback, FrameWalker, type OrderViolation } from './frame-walker.ts';
import { findDataEnd, findNextFrame, WorkBudget } from './resync.ts';
import { FileWindow, type ReadSteps } from './window.ts';

export interface ScanOptions {
  /** The length of the file in bytes. Bytes that are appended later are ignored. */
  readonly fileBytes: number;
  /** Only the last segment of a log may end in a torn tail or preallocated zeros. A single file counts as `last`. */
  readonly segmentPosition: 'last' | 'earlier';
  /** The expected index of the first entry, for example from the name of the segment. */
  readonly firstIndex?: bigint;
  /** The term of the entry before the first one. Terms never decrease. */
  readonly previousTerm?: bigint;
  /** The offset to start at, which must be the end of a valid frame. Defaults to 0. */
  readonly startOffset?: number;
  /** The longest write to the log, and so the most that a crash can leave unsynced. Default: `BATCH_BYTES_MAX`. */
  readonly batchBytesMax?: number;
  /** Whether a node may be appending to the file during the scan. */
  readonly mayBeGrowing?: boolean;
  /** The usual length of one read. The default is `SCAN_CHUNK_BYTES`. */
  readonly chunkBytes?: number;
  /**
   * Verifies many checksums at once, which is several times as fast for short frames. It misses damage to several
   * frames of one batch with a probability of 2^-32. Node startup does not use it.
   */
  readonly batchChecker?: BatchCrcChecker | undefined;
}

/** Callbacks that the scan invokes in file order. */
export interface ScanVisitor {
  /**
   * Called for each valid frame. `index` and `term` are exact up to 2^53-1; above that, use `decodeFrameUnchecked`.
   * The reader may reuse `bytes`, so copy a command to keep it.
   */
  readonly frame?: FrameCallback;
  /** Called for each problem, including those beyond `PROBLEMS_KEPT_MAX`. */
  readonly problem?: (problem: Problem) => void;
}

/** What a node needs to know to truncate a torn tail at startup. */
interface TornTail {
  /** The offset at which to truncate the log. */
  readonly offset: number;
  /**
   * Whether the tail may hold an acknowledged entry that was corrupted later: a frame with one flipped bit, or a
   * complete frame with a wrong checksum and no lost sector. The node must then vote as if it still had that entry.
   */
  readonly maybeAcknowledged: boolean;
  /** The first index that truncation removes, if known. */
  readonly firstIndex?: bigint;
  /** The last index that truncation removes, if known. */
  readonly lastIndex?: bigint;
  /** The number of valid frames after the damage, which truncation also removes. */
  readonly truncatedEntries: number;
}

export interface ScanResult {
  /** The length of the file: less than `ScanOptions.fileBytes` if the file shrank during the scan. */
  readonly bytes: number;
  /** The number of valid frames, including those after damage. */
  readonly entries: number;
  /** The first and last valid frame. */
  readonly first: Position | undefined;
  readonly last: Position | undefined;
  /** The last valid frame that remains after truncating a torn tail. Equals `last` if there is no torn tail. */
  readonly lastKept: Position | undefined;
  /** The end offset of `lastKept`, where the next entry is appended. */
  readonly keptBytes: number;
  /** The first `PROBLEMS_KEPT_MAX` problems, in order. */
  readonly problems: readonly Problem[];
  readonly problemsLeftOut: number;
  /** Whether a node would refuse to start on this file. */
  readonly fatal: boolean;
  /** The torn tail, if any. A node may truncate it only if no problem is fatal. */
  readonly tornTail: TornTail | undefined;
}

/** Disks write sectors of this size, or a multiple of it, atomically. */
const SECTOR_BYTES = 512;

/** A zeroed sector proves a lost write only if it covers this much of a frame, since a command may end in zeros. */
const SECTOR_OVERLAP_BYTES_MIN = 16;

/** The length of a frame's CRC and TERM fields. Together they are never all zeros, because TERM is at least 1. */
const NONZERO_PREFIX_BYTES = FRAME_FIELD_OFFSETS.index;

/** The file offsets that bound a search for a lost sector: one that was written but never reached the disk. */
interface SectorSearch {
  /** The start of the damaged frame. */
  readonly startOffset: number;
  /** The start of the next valid frame, or the end of the damaged frame. */
  readonly endOffset: number;
  /** Only sectors that end at or before this offset count. */
  readonly sectorEndMax: number;
  /** The offset just past the last nonzero byte of the file. */
  readonly dataEnd: number;
}

/**
 * Scans a log file once and finds all damage and all valid entries. It does no I/O: it yields read requests, and the
 * caller responds with `next(bytes)`.
 *
 * Memory use is limited to a chunk and a frame, and time is linear in the length of the file, whatever it contains.
 * It never throws on damaged bytes.
 */
export function scanLog(options: ScanOptions, visitor: ScanVisitor = {}): ReadSteps<ScanResult> {
  return new LogScanner(options, visitor).scan();
}

/** The state of the scan at the start of the torn tail. */
interface TruncationPoint {
  readonly offset: number;
  readonly firstIndex: bigint | undefined;
  readonly entryCountBefore: number;
  readonly lastKept: Position | undefined;
  maybeAcknowledged: boolean;
}

class LogScanner {
  readonly #options: ScanOptions;
  readonly #visitor: ScanVisitor;
  readonly #window: FileWindow;
  readonly #budget: WorkBudget;
  readonly #walker: FrameWalker;
  readonly #problems: Problem[] = [];
  #omittedProblemCount = 0;
  #hasFatalProblem = false;
  /** The offset just past the last nonzero byte of the file. Looked up when the first invalid frame is reached. */
  #dataEnd: number | undefined;
  /** Set at the first torn tail. Everything after that point is truncated too. */
  #truncation: TruncationPoint | undefined;
  #keptBytes: number;

  constructor(options: ScanOptions, visitor: ScanVisitor) {
    this.#options = options;
    this.#visitor = visitor;
    this.#window = new FileWindow(options.fileBytes, options.chunkBytes ?? SCAN_CHUNK_BYTES);
    this.#keptBytes = options.startOffset ?? 0;
    this.#budget = new WorkBudget(this.#window);
    this.#walker = new FrameWalker(
      visitor.frame,
      (violation) => this.#reportOrderViolation(violation),
      options.batchChecker,
    );
    this.#walker.setExpected({ index: options.firstIndex, termMin: options.previousTerm });
  }

  *scan(): ReadSteps<ScanResult> {
    let offset = this.#options.startOffset ?? 0;
    while (offset < this.#window.fileBytes) {
      offset = yield* this.#consumeValidFrames(offset);
      if (this.#truncation === undefined) this.#keptBytes = offset;
      if (offset >= this.#window.fileBytes) break;
      if (this.#dataEnd === undefined) {
        // A running node may still be writing this frame. Find the end of the data first, then retry: by then,
        // everything before that end has been written.
        this.#dataEnd = yield* findDataEnd(this.#window, offset);
        // Read the chunk again: a read that overlaps with writes can return a later frame but miss an earlier one.
        if (this.#options.mayBeGrowing === true && this.#dataEnd > offset) this.#window.discardChunk();
      } else {
        offset = yield* this.#handleDamage(offset, this.#dataEnd);
      }
    }
    return this.#buildResult();
  }

  /** Consumes valid frames, and returns the offset at which they end. */
  *#consumeValidFrames(startOffset: number): ReadSteps<number> {
    let offset = startOffset;
    for (;;) {
      if (!(yield* this.#window.load(offset, FRAME_HEADER_BYTES))) return offset;
      offset = this.#walker.consume(this.#window, offset);
      const { chunkOffset, bytes, view, fileBytes } = this.#window;
      // The chunk ends inside the next header, so load another chunk.
      if (offset - chunkOffset + FRAME_HEADER_BYTES > bytes.length) continue;
      const length = FRAME_HEADER_BYTES + view.getUint32(offset - chunkOffset + FRAME_FIELD_OFFSETS.size, true);
      if (!isPlausibleSize(length - FRAME_HEADER_BYTES) || offset + length > fileBytes) return offset;
      // The entire frame is buffered and the walker still stopped at it, so it is invalid.
      if (this.#window.contains(offset, length)) {
        this.#budget.chargeFailedChecksum(length);
        return offset;
      }
      if (!(yield* this.#window.load(offset, length))) return offset;
    }
  }

  /** Reports the damage at `offset`, and returns the offset of the next valid frame. */
  *#handleDamage(offset: number, dataEnd: number): ReadSteps<number> {
    if (offset >= dataEnd) return this.#reportZeroTail(offset);
    const evidence = yield* this.#gatherEvidence(offset, dataEnd);
    const verdict = classifyDamage(evidence);
    const { index } = evidence.expected;
    const isTruncatable = verdict.kind === 'torn-tail' && this.#options.segmentPosition === 'last';
    // Damage at or after a torn tail is truncated with it, and so is not fatal.
    if (isTruncatable || this.#truncation !== undefined) yield* this.#planTruncation(evidence);
    this.#skipLostIndexes(evidence);
    const isNextIndex = index !== undefined && evidence.nextIndex === index + 1n;
    this.#report({
      kind: verdict.kind,
      offset,
      length: evidence.endOffset - offset,
      ...(index === undefined || verdict.kind === 'garbage-tail' ? {} : { index }),
      ...(isNextIndex && getDeclaredFrameEnd(evidence) === evidence.endOffset ? { isOneFrame: true } : {}),
      ...(this.#truncation?.maybeAcknowledged && { isSuspect: true }),
      ...(evidence.frame && { frame: evidence.frame }),
      detail: verdict.detail,
      fatal: this.#truncation === undefined,
    });
    return evidence.endOffset;
  }

  *#gatherEvidence(offset: number, dataEnd: number): ReadSteps<DamageEvidence> {
    const header = yield* readFrameHeader(this.#window, offset);
    const expected = { index: this.#walker.expectedIndex, termMin: this.#walker.termMin };
    const fileIdentity = this.#walker.entryCount > 0 || (this.#options.startOffset ?? 0) > 0 ? 'log' : 'unknown';
    // Only the first damaged frame decides what a node truncates. A later one is examined only within its damaged
    // range, or the scan would be quadratic.
    const isFirstDamage = this.#truncation === undefined && !this.#hasFatalProblem;
    let frame = isFirstDamage ? yield* examineFrame(this.#window, offset, header, this.#window.fileBytes) : undefined;
    const sizeWithoutBitFlip = frame?.flippedBit && frame.size;
    const damageStart = { offset, header, expected, dataEnd, fileIdentity, sizeWithoutBitFlip } as const;
    const nextFrame = yield* findNextFrame(this.#window, damageStart, this.#budget);
    const { fileBytes } = this.#window;
    const end = nextFrame?.offset ?? fileBytes;
    if (!isFirstDamage) frame = yield* examineFrame(this.#window, offset, header, end);
    const search = { startOffset: offset, endOffset: end, sectorEndMax: dataEnd, dataEnd };
    return {
      ...damageStart,
      frame,
      endOffset: end,
      fileBytes,
      nextIndex: nextFrame?.index,
      segmentPosition: this.#options.segmentPosition,
      hasLostSector: yield* hasLostSector(this.#window, search, header),
      fitsInOneWrite: dataEnd - offset <= (this.#options.batchBytesMax ?? BATCH_BYTES_MAX),
      isSearchAbandoned: nextFrame === undefined && this.#budget.isExhausted,
    };
  }

  /** Moves the expected index past the entries that the damaged bytes may have held, so that no gap is reported. */
  #skipLostIndexes(evidence: DamageEvidence): void {
    const { nextIndex, expected } = evidence;
    if (nextIndex === undefined) return;
    if (
      expected.index === undefined ||
      nextIndex <= expected.index + countEntriesThatFit(evidence.offset, evidence.endOffset)
    )
      this.#walker.setExpected({ index: nextIndex });
  }

  *#planTruncation(evidence: DamageEvidence): ReadSteps<void> {
    const { offset, header, expected } = evidence;
    this.#truncation ??= {
      offset,
      firstIndex: expected.index,
      entryCountBefore: this.#walker.entryCount,
      lastKept: this.#walker.last,
      // If one flipped bit explains the damage, the frame may be complete: any zeros may be part of its command.
      maybeAcknowledged: evidence.sizeWithoutBitFlip !== undefined,
    };
    const declaredEnd = getDeclaredFrameEnd(evidence);
    const search = {
      startOffset: offset,
      endOffset: declaredEnd ?? offset,
      sectorEndMax: this.#window.fileBytes,
      dataEnd: evidence.dataEnd,
    };
    // The frame looks complete if it fits in the damaged range and two of TERM, INDEX and SIZE are plausible.
    if (declaredEnd !== undefined && declaredEnd <= evidence.endOffset && countPlausibleFields(header, expected) >= 2)
      this.#truncation.maybeAcknowledged ||= !(yield* hasLostSector(this.#window, search, header));
  }

  #reportZeroTail(offset: number): number {
    const { fileBytes } = this.#window;
    const length = fileBytes - offset;
    const detail = `${length} zeros, reserved for more entries`;
    this.#report({ kind: 'zero-tail', offset, length, detail, fatal: this.#options.segmentPosition === 'earlier' });
    return fileBytes;
  }

  #reportOrderViolation(violation: OrderViolation): void {
    const { kind, offset, current } = violation;
    const fatal = this.#truncation === undefined;
    this.#report({ kind, offset, length: 0, index: current.index, detail: describeOrderViolation(violation), fatal });
  }

  #report(problem: Problem): void {
    this.#hasFatalProblem ||= problem.fatal;
    if (this.#problems.length < PROBLEMS_KEPT_MAX) this.#problems.push(problem);
    else this.#omittedProblemCount++;
    this.#visitor.problem?.(problem);
  }

  #buildResult(): ScanResult {
    const { entryCount, first, last } = this.#walker;
    return {
      entries: entryCount,
      first,
      last,
      bytes: this.#window.fileBytes,
      lastKept: this.#truncation === undefined ? last : this.#truncation.lastKept,
      keptBytes: this.#keptBytes,
      problems: this.#problems,
      problemsLeftOut: this.#omittedProblemCount,
      fatal: this.#hasFatalProblem,
      tornTail: this.#buildTornTail(),
    };
  }

  #buildTornTail(): TornTail | undefined {
    if (this.#truncation === undefined) return undefined;
    const { offset, firstIndex, entryCountBefore, maybeAcknowledged } = this.#truncation;
    const truncatedEntries = this.#walker.entryCount - entryCountBefore;
    const lastIndex = truncatedEntries > 0 ? this.#walker.last?.index : firstIndex;
    return {
      offset,
      maybeAcknowledged,
      truncatedEntries,
      ...(firstIndex === undefined ? {} : { firstIndex }),
      ...(lastIndex === undefined ? {} : { lastIndex }),
    };
  }
}

/**
 * Whether a range contains an aligned sector of zeros, which means that a write to a preallocated file never reached
 * the disk. In the first sector, only the bytes from the damaged frame on must be zero, because earlier writes filled
 * the rest.
 */
function* hasLostSector(window: FileWindow, search: SectorSearch, header: RawFrameHeader): ReadSteps<boolean> {
  const { startOffset, endOffset, sectorEndMax } = search;
  const firstSectorBoundary = Math.ceil(startOffset / SECTOR_BYTES) * SECTOR_BYTES;
  if (firstSectorBoundary > startOffset && firstSectorBoundary <= sectorEndMax) {
    if (yield* isRestOfSectorLost(window, startOffset, firstSectorBoundary, header)) return true;
  }
  for (let sectorStart = firstSectorBoundary; sectorStart < endOffset; sectorStart += SECTOR_BYTES) {
    const sectorEnd = Math.min(sectorStart + SECTOR_BYTES, window.fileBytes);
    if (sectorEnd > sectorEndMax) return false;
    const overlapsFrame = Math.min(endOffset, sectorEnd) - sectorStart >= SECTOR_OVERLAP_BYTES_MIN;
    // If the sector reaches well past this frame and data follows, the next frame started inside it. No frame starts
    // with that many zeros, so zeros there prove a lost write too.
    const coversNextFrameStart = sectorEnd < search.dataEnd && sectorEnd - endOffset >= NONZERO_PREFIX_BYTES;
    if ((overlapsFrame || coversNextFrameStart) && (yield* window.isAllZeros(sectorStart, sectorEnd))) return true;
  }
  return false;
}

/** Whether the write from the start of the damaged frame to the end of its first sector was lost. */
function* isRestOfSectorLost(
  window: FileWindow,
  frameStart: number,
  sectorEnd: number,
  header: RawFrameHeader,
): ReadSteps<boolean> {
  if (!(yield* window.isAllZeros(frameStart, sectorEnd))) return false;
  if (sectorEnd - frameStart >= NONZERO_PREFIX_BYTES || header.term === 0n) return true;
  return yield* isOnlyChecksumLost(window, frameStart, sectorEnd - frameStart, header);
}

/**
 * Whether a lost sector that ends inside the CRC field explains the mismatch: the surviving checksum bytes must
 * match. A single flipped bit would look the same, so at least two bits must differ.
 */
function* isOnlyChecksumLost(
  window: FileWindow,
  frameStart: number,
  zeroBytes: number,
  header: RawFrameHeader,
): ReadSteps<boolean> {
  const length = FRAME_HEADER_BYTES + header.size;
  if (!isPlausibleSize(header.size) || !(yield* window.load(frameStart, length))) return false;
  const bufferOffset = frameStart - window.chunkOffset;
  const difference =
    (crc32(window.bytes, bufferOffset + FRAME_FIELD_OFFSETS.term, bufferOffset + length) ^ header.crc) >>> 0;
  const lostBits = 8 * Math.min(FRAME_FIELD_OFFSETS.term, zeroBytes);
  const differsOutsideLostBytes = lostBits < 32 && difference >>> lostBits !== 0;
  const isSingleBit = (difference & (difference - 1)) === 0;
  return !differsOutsideLostBytes && !isSingleBit;
}
