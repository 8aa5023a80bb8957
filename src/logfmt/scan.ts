import { BATCH_BYTES_MAX, PROBLEMS_KEPT_MAX, SCAN_CHUNK_BYTES } from '../lib/limits.ts';
import { classify, describeDisorder, type Evidence, lostMax, type Problem, promisedEnd } from './damage.ts';
import { findSizeIfFlipped } from './flipped-bit.ts';
import type { FrameFold } from './fold.ts';
import { FRAME_FIELDS, FRAME_HEADER_BYTES, type Position } from './frame.ts';
import { isPlausibleSize, plausibleFields, readHeader } from './header.ts';
import { findDataEnd, findNextFrame, WorkBudget } from './resync.ts';
import { type Disorder, type FrameCallback, FrameRun } from './run.ts';
import { holdsLostSector } from './sectors.ts';
import { type Reading, Window } from './window.ts';

export interface ScanOptions {
  /** The length of the file in bytes. Bytes that are appended later are ignored. */
  readonly fileBytes: number;
  /** Torn and zero tails are normal only in the last segment of a log. A single file counts as `last`. */
  readonly segment: 'last' | 'earlier';
  /** The expected index of the first entry, for example from the name of the segment. */
  readonly firstIndex?: bigint;
  /** The term of the entry before the first one. Terms never decrease. */
  readonly previousTerm?: bigint;
  /** Start at this offset, which is the end of a valid frame. The default is 0. */
  readonly startOffset?: number;
  /** The maximum length of an unsynced batch. The default is `BATCH_BYTES_MAX`. */
  readonly batchBytesMax?: number;
  /** The usual length of one read. The default is `SCAN_CHUNK_BYTES`. */
  readonly chunkBytes?: number;
  /**
   * Checks many frames at once, which is several times as fast for short frames. If several frames are damaged
   * together, it misses one combination in 2^32. A node that starts does not use it.
   */
  readonly fold?: FrameFold | undefined;
}

/** Called during the scan, in the order of offsets. */
export interface ScanVisitor {
  /**
   * Called for each valid frame with `(offset, index, term, size, bytes, at)`. `index` and `term` are exact up to
   * 2^53-1; above that, use `rawFrameAt(bytes, at, offset)`. The whole frame is in `bytes` at `at`. The reader may
   * reuse these bytes, so copy a command to keep it.
   */
  readonly frame?: FrameCallback;
  /** Called for each problem, including those beyond `PROBLEMS_KEPT_MAX`. */
  readonly problem?: (problem: Problem) => void;
}

/** What a node has to know to start on a torn tail. */
interface TornTail {
  /** The log is cut at this offset. */
  readonly offset: number;
  /**
   * The cut contains a frame with one wrong bit, or a complete one with a wrong checksum and no lost sector. Bit rot in
   * an acknowledged entry looks the same, so the node must vote as if it still had this entry.
   */
  readonly maybeAcknowledged: boolean;
  /** The first index that is cut, if known. */
  readonly firstIndex?: bigint;
  /** The last index that is cut, if known. */
  readonly lastIndex?: bigint;
  /** The number of valid frames after the damage, which are cut too. */
  readonly entriesCut: number;
}

export interface ScanResult {
  /** The length of the file: less than `fileBytes` if it was truncated during the scan. */
  readonly bytes: number;
  /** The number of valid frames, including those after damage. */
  readonly entries: number;
  /** The first and last valid frame. */
  readonly first: Position | undefined;
  readonly last: Position | undefined;
  /** The last valid frame before a torn tail; the last of all if there is none. */
  readonly lastKept: Position | undefined;
  /** The end of that frame: the log continues here. */
  readonly keptBytes: number;
  /** The first `PROBLEMS_KEPT_MAX` problems, in order. */
  readonly problems: readonly Problem[];
  /** How many more there were. */
  readonly problemsLeftOut: number;
  /** A node would refuse to start on this file. */
  readonly fatal: boolean;
  /** A node may cut it only if no problem is fatal. */
  readonly tornTail: TornTail | undefined;
}

/**
 * Scans a log file once and finds all damage and all valid entries. It does no I/O: it yields read requests, and the
 * caller answers with `next(bytes)`.
 *
 * Memory is limited to a chunk and a frame, and time is linear in the length of the file, whatever it contains. It
 * never throws on damaged bytes.
 */
export function scanLog(options: ScanOptions, visitor: ScanVisitor = {}): Reading<ScanResult> {
  return new Scanner(options, visitor).scan();
}

/** The state at the start of the torn tail. */
interface Cut {
  readonly offset: number;
  readonly firstIndex: bigint | undefined;
  readonly entriesBefore: number;
  readonly lastKept: Position | undefined;
  maybeAcknowledged: boolean;
}

class Scanner {
  readonly #options: ScanOptions;
  readonly #visitor: ScanVisitor;
  readonly #window: Window;
  readonly #budget: WorkBudget;
  readonly #run: FrameRun;
  readonly #problems: Problem[] = [];
  #problemsLeftOut = 0;
  #fatal = false;
  #dataEnd: number | undefined;
  /** Set at the first torn tail. Everything after it is cut too. */
  #cut: Cut | undefined;
  #keptBytes: number;

  constructor(options: ScanOptions, visitor: ScanVisitor) {
    this.#options = options;
    this.#visitor = visitor;
    this.#window = new Window(options.fileBytes, options.chunkBytes ?? SCAN_CHUNK_BYTES);
    this.#keptBytes = options.startOffset ?? 0;
    this.#budget = new WorkBudget(this.#window);
    this.#run = new FrameRun(visitor.frame, (disorder) => this.#reportDisorder(disorder), options.fold);
    this.#run.expect({
      ...(options.firstIndex === undefined ? {} : { index: options.firstIndex }),
      ...(options.previousTerm === undefined ? {} : { termMin: options.previousTerm }),
    });
  }

  *scan(): Reading<ScanResult> {
    let position = this.#options.startOffset ?? 0;
    while (position < this.#window.fileBytes) {
      position = yield* this.#goodFrames(position);
      if (this.#cut === undefined) this.#keptBytes = position;
      if (position >= this.#window.fileBytes) break;
      if (this.#dataEnd === undefined) {
        // A node may be writing here. Find the end of the data first and then look here again: everything before that
        // end is written by then.
        this.#dataEnd = yield* findDataEnd(this.#window, position);
      } else {
        position = yield* this.#damagedStretch(position, this.#dataEnd);
      }
    }
    return this.#result();
  }

  /** Consumes valid frames, and returns the offset of the first bytes that are not one. */
  *#goodFrames(start: number): Reading<number> {
    let position = start;
    for (;;) {
      if (!(yield* this.#window.load(position, FRAME_HEADER_BYTES))) return position;
      position = this.#run.consume(this.#window, position);
      const { base, bytes, view, fileBytes } = this.#window;
      // The chunk ends inside the next header, so load another chunk.
      if (position - base + FRAME_HEADER_BYTES > bytes.length) continue;
      const length = FRAME_HEADER_BYTES + view.getUint32(position - base + FRAME_FIELDS.size, true);
      if (!isPlausibleSize(length - FRAME_HEADER_BYTES) || position + length > fileBytes) return position;
      if (this.#window.holds(position, length)) {
        this.#budget.failed(length);
        return position;
      }
      if (!(yield* this.#window.load(position, length))) return position;
    }
  }

  /** Reports the damage at `offset`, and returns the offset of the next valid frame. */
  *#damagedStretch(offset: number, dataEnd: number): Reading<number> {
    if (offset >= dataEnd) return this.#reportZeros(offset);
    const evidence = yield* this.#gatherEvidence(offset, dataEnd);
    const verdict = classify(evidence);
    const { index } = evidence.expected;
    const isCut = verdict.kind === 'torn-tail' && this.#options.segment === 'last';
    if (isCut || this.#cut !== undefined) yield* this.#noteCut(evidence);
    this.#expectAfter(evidence);
    this.#report({
      kind: verdict.kind,
      offset,
      length: evidence.end - offset,
      ...(index === undefined || verdict.kind === 'garbage-tail' ? {} : { index }),
      detail: verdict.detail,
      fatal: this.#cut === undefined,
    });
    return evidence.end;
  }

  *#gatherEvidence(offset: number, dataEnd: number): Reading<Evidence> {
    const header = yield* readHeader(this.#window, offset);
    const expected = { index: this.#run.expectedIndex, termMin: this.#run.termMin };
    const trust = this.#run.entries > 0 || (this.#options.startOffset ?? 0) > 0 ? 'log' : 'unknown';
    // Only the first damage decides what a node cuts, and checking each would make the scan quadratic.
    const isFirst = this.#cut === undefined && !this.#fatal;
    const sizeIfFlipped = isFirst ? yield* findSizeIfFlipped(this.#window, offset, header) : undefined;
    const start = { offset, header, expected, dataEnd, trust, sizeIfFlipped } as const;
    const next = yield* findNextFrame(this.#window, start, this.#budget);
    const { fileBytes } = this.#window;
    const end = next?.offset ?? fileBytes;
    const search = { from: offset, to: end, before: dataEnd, dataEnd };
    return {
      ...start,
      end,
      fileBytes,
      nextIndex: next?.index,
      segment: this.#options.segment,
      lostSector: yield* holdsLostSector(this.#window, search, header),
      withinBatch: dataEnd - offset <= (this.#options.batchBytesMax ?? BATCH_BYTES_MAX),
      gaveUp: next === undefined && this.#budget.isSpent,
    };
  }

  /** If the missing entries fit into the damaged bytes, the jump of the index is not a problem of its own. */
  #expectAfter(evidence: Evidence): void {
    const { nextIndex, expected } = evidence;
    if (nextIndex === undefined) return;
    if (expected.index === undefined || nextIndex <= expected.index + lostMax(evidence.offset, evidence.end))
      this.#run.expect({ index: nextIndex });
  }

  *#noteCut(evidence: Evidence): Reading<void> {
    const { offset, header, expected } = evidence;
    this.#cut ??= {
      offset,
      firstIndex: expected.index,
      entriesBefore: this.#run.entries,
      lastKept: this.#run.last,
      // Zeros do not prove a torn write here: the command may have had them all along.
      maybeAcknowledged: evidence.sizeIfFlipped !== undefined,
    };
    const end = promisedEnd(evidence);
    const search = {
      from: offset,
      to: end ?? offset,
      before: this.#window.fileBytes,
      dataEnd: evidence.dataEnd,
    };
    if (end !== undefined && end <= evidence.end && plausibleFields(header, expected) >= 2)
      this.#cut.maybeAcknowledged ||= !(yield* holdsLostSector(this.#window, search, header));
  }

  #reportZeros(offset: number): number {
    const { fileBytes } = this.#window;
    const length = fileBytes - offset;
    const detail = `${length} zeros, reserved for more entries`;
    this.#report({ kind: 'zero-tail', offset, length, detail, fatal: this.#options.segment === 'earlier' });
    return fileBytes;
  }

  #reportDisorder(disorder: Disorder): void {
    const { kind, offset, found } = disorder;
    const fatal = this.#cut === undefined;
    this.#report({ kind, offset, length: 0, index: found.index, detail: describeDisorder(disorder), fatal });
  }

  #report(problem: Problem): void {
    this.#fatal ||= problem.fatal;
    if (this.#problems.length < PROBLEMS_KEPT_MAX) this.#problems.push(problem);
    else this.#problemsLeftOut++;
    this.#visitor.problem?.(problem);
  }

  #result(): ScanResult {
    const { entries, first, last } = this.#run;
    return {
      entries,
      first,
      last,
      bytes: this.#window.fileBytes,
      lastKept: this.#cut === undefined ? last : this.#cut.lastKept,
      keptBytes: this.#keptBytes,
      problems: this.#problems,
      problemsLeftOut: this.#problemsLeftOut,
      fatal: this.#fatal,
      tornTail: this.#tornTail(),
    };
  }

  #tornTail(): TornTail | undefined {
    if (this.#cut === undefined) return undefined;
    const { offset, firstIndex, entriesBefore, maybeAcknowledged } = this.#cut;
    const entriesCut = this.#run.entries - entriesBefore;
    const lastIndex = entriesCut > 0 ? this.#run.last?.index : firstIndex;
    return {
      offset,
      maybeAcknowledged,
      entriesCut,
      ...(firstIndex === undefined ? {} : { firstIndex }),
      ...(lastIndex === undefined ? {} : { lastIndex }),
    };
  }
}
