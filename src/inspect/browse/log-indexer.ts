import { requirePresent } from '../../lib/assert.ts';
import { SCAN_CHUNK_BYTES } from '../../lib/limits.ts';
import { sum } from '../../lib/math.ts';
import { BatchCrcChecker } from '../../logfmt/batch-crc.ts';
import { decodeFrameUnchecked, FRAME_HEADER_BYTES } from '../../logfmt/frame.ts';
import { type ScanVisitor, scanLog } from '../../logfmt/scan.ts';
import { type Selection, Selector } from '../entry/selection.ts';
import { applyCommitHint, findMissingCommitted } from '../source/commit-hint.ts';
import { readFrameHeader } from '../source/frame-header.ts';
import { type LogLocation, listSegmentsFrom, type SegmentFile } from '../source/locate.ts';
import { LogFile } from '../source/log-file.ts';
import { readFileSize } from '../source/progress.ts';
import {
  advanceContinuity,
  buildScanOptions,
  type Continuity,
  isUnfinishedTail,
  type ReadOptions,
  readSegmentHint,
} from '../source/read-log.ts';
import { RowIndex } from './row-index.ts';

export interface IndexOptions extends ReadOptions {
  /** The entries that become rows. Default: all. `Selector` decides which damage is included. */
  readonly selection?: Selection;
}

export interface IndexProgress {
  readonly doneBytes: number;
  readonly totalBytes: number;
}

export interface UpdateOptions {
  readonly signal?: AbortSignal;
  /** Called after each chunk. The next chunk is not read until the promise resolves. */
  readonly onProgress?: (progress: IndexProgress) => Promise<void>;
}

/** Keeps the `RowIndex` of a log up to date. */
export interface Indexer {
  readonly index: RowIndex;
  /** Indexes new data and returns whether there was any. Errors: `no-such-file`, `not-permitted`, `disk-failed`. */
  update(options?: UpdateOptions): Promise<boolean>;
}

/** The indexer's state after the last valid entry. When the file changes, scanning resumes from here. */
interface Checkpoint {
  /** The end offset of the last valid entry; 0 if the segment has none. */
  readonly offset: number;
  readonly rowCount: number;
  readonly skippedCount: number;
  readonly continuity: Continuity;
  /** The start offset of the last valid entry; undefined if the segment has none. */
  readonly lastOffset: number | undefined;
}

const EMPTY_CHECKPOINT: Checkpoint = {
  offset: 0,
  rowCount: 0,
  skippedCount: 0,
  continuity: {},
  lastOffset: undefined,
};

/** Indexes a native log, and updates the rows when the log grows, gains a segment or is truncated by its node. */
export class LogIndexer implements Indexer {
  readonly index = new RowIndex();
  readonly #options: IndexOptions;
  readonly #fold = BatchCrcChecker.create();
  #location: LogLocation;
  #selector: Selector | undefined;
  /** The position of the current segment in `#location.segments`. */
  #segmentNumber = 0;
  #checkpoint = EMPTY_CHECKPOINT;
  /** The path, role, size and modification time of the last scanned file, used to skip an unchanged file. */
  #scannedVersion = '';
  /** Whether the scan has passed the end of the selected index range. */
  #isPastRange = false;

  constructor(location: LogLocation, options: IndexOptions = {}) {
    this.#options = options;
    this.#location = options.selection?.skipEarlierSegments(location) ?? location;
    this.#reset();
  }

  async update({ signal, onProgress }: UpdateOptions = {}): Promise<boolean> {
    if (this.#isPastRange) return false;
    await this.#refreshSegments();
    if (await this.#wasTruncated()) this.#reset();
    const sizes: number[] = [];
    for (const { path } of this.#location.segments) sizes.push(await readFileSize(path));
    const onBytes = async (bytes: number) => {
      const doneBytes = sum(sizes.slice(0, this.#segmentNumber)) + bytes;
      await onProgress?.({ doneBytes, totalBytes: Math.max(doneBytes, sum(sizes)) });
    };
    let isChanged = false;
    for (;;) {
      if (await this.#updateSegment(onBytes, signal)) isChanged = true;
      const isLast = this.#segmentNumber + 1 >= this.#location.segments.length;
      if (isLast || this.#isPastRange || signal?.aborted === true) return isChanged;
      this.#segmentNumber++;
      const { rowCount, skippedCount } = this.index;
      this.#checkpoint = { ...this.#checkpoint, offset: 0, lastOffset: undefined, rowCount, skippedCount };
    }
  }

  /** Scans the current segment from the checkpoint. Returns false if the file has not changed. */
  async #updateSegment(
    onBytes: (bytes: number) => Promise<void>,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    const segment = this.#segment;
    const { offset: startOffset, rowCount, skippedCount, continuity } = this.#checkpoint;
    // Ignore an unreadable commit hint: only `raft log verify` has to report it.
    const hint = await readSegmentHint(this.#location, segment).catch(() => 0n);
    const scanOptions = buildScanOptions(this.#location, segment, continuity);
    await using file = await LogFile.open(segment.path);
    const { bytes, modifiedMs } = await file.readVersion();
    const version = `${segment.path} ${scanOptions.segment} ${bytes} ${modifiedMs}`;
    if (version === this.#scannedVersion) return false;
    this.index.truncate(rowCount, skippedCount);
    this.index.startSegment(segment);
    const last = { offset: 0, end: 0, rowCount };
    const visitor = this.#createVisitor(last, hint);
    const scan = scanLog(
      { ...scanOptions, batchChecker: this.#fold, startOffset, fileBytes: bytes },
      visitor,
    );
    let step = scan.next();
    while (!step.done) {
      const { position, length } = step.value;
      step = scan.next(await file.read(position, length));
      await onBytes(position + Math.min(length, SCAN_CHUNK_BYTES));
      if (this.#isPastRange || signal?.aborted === true) return true;
    }
    if (step.value.last !== undefined)
      this.#checkpoint = {
        offset: last.end,
        rowCount: last.rowCount,
        skippedCount: this.index.skippedCount,
        continuity: advanceContinuity(continuity, step.value),
        lastOffset: last.offset,
      };
    const missing = findMissingCommitted(step.value, scanOptions.firstIndex, hint);
    if (missing !== undefined) visitor.problem(missing);
    this.#scannedVersion = version;
    return true;
  }

  /** Creates a scan visitor that adds rows and records the last valid entry in `last`. */
  #createVisitor(
    last: { offset: number; end: number; rowCount: number },
    hint: bigint,
  ): Required<ScanVisitor> {
    return {
      frame: (offset, index, term, size, bytes, at) => {
        if (this.#isPastRange) return;
        const verdict = this.#selector?.evaluate({
          type: 'entry',
          frame: decodeFrameUnchecked(bytes, at, offset),
        });
        this.#isPastRange = verdict?.isOver === true;
        if (verdict?.isShown !== false) this.index.addEntry(offset, index, term, bytes, at);
        else if (!this.#isPastRange) this.index.passEntry();
        last.offset = offset;
        last.end = offset + FRAME_HEADER_BYTES + size;
        last.rowCount = this.index.rowCount;
      },
      problem: (found) => {
        const problem = applyCommitHint(found, hint);
        if (this.#isPastRange || (this.#options.writer === 'running' && isUnfinishedTail(problem))) return;
        if (this.#selector?.evaluate({ type: 'problem', problem }).isShown !== false)
          this.index.addDamage(problem);
      },
    };
  }

  get #segment(): SegmentFile {
    return requirePresent(this.#location.segments[this.#segmentNumber], 'the segment that is indexed');
  }

  /** Lists the segment files again, and starts over if one that was already indexed is gone. */
  async #refreshSegments(): Promise<void> {
    if (this.#location.kind === 'file') return;
    const [first, ...later] = await listSegmentsFrom(this.#location.segments[0]);
    if (first === undefined) return;
    const known = this.#location.segments.slice(0, this.#segmentNumber + 1);
    // A node deletes a segment only after a snapshot covers its entries.
    const before = (first.firstIndex ?? 1n) - 1n;
    const { snapshotIndex = 0n } = this.#location;
    this.#location = {
      ...this.#location,
      segments: [first, ...later],
      snapshotIndex: before > snapshotIndex ? before : snapshotIndex,
    };
    if (known.some(({ name }, i) => this.#location.segments[i]?.name !== name)) this.#reset();
  }

  #reset(): void {
    this.index.truncate(0, 0);
    this.#segmentNumber = 0;
    this.#scannedVersion = '';
    this.#checkpoint = EMPTY_CHECKPOINT;
    const { selection } = this.#options;
    this.#selector = selection === undefined ? undefined : new Selector(selection, this.#location);
  }

  /** Whether the last valid entry is gone, because a new leader has overwritten it. */
  async #wasTruncated(): Promise<boolean> {
    const { lastOffset, continuity } = this.#checkpoint;
    if (lastOffset === undefined || continuity.firstIndex === undefined) return false;
    const header = await readFrameHeader(this.#segment, lastOffset);
    return header?.index !== continuity.firstIndex - 1n || header.term !== continuity.previousTerm;
  }
}
