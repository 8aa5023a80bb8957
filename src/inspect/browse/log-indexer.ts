import { requirePresent } from '../../lib/assert.ts';
import { SCAN_CHUNK_BYTES } from '../../lib/limits.ts';
import { sum } from '../../lib/sum.ts';
import { BatchCrcChecker } from '../../logfmt/fold.ts';
import { decodeFrameUnchecked, FRAME_HEADER_BYTES } from '../../logfmt/frame.ts';
import { type ScanVisitor, scanLog } from '../../logfmt/scan.ts';
import { type Selection, Selector } from '../entry/selection.ts';
import { judgedByHint, missingCommitted } from '../source/commit-hint.ts';
import { readHeaderAt } from '../source/frame-at.ts';
import { type LogLocation, type SegmentFile, segmentsFrom } from '../source/locate.ts';
import { LogFile } from '../source/log-file.ts';
import { fileBytes } from '../source/progress.ts';
import {
  type Continuity,
  continuityAfter,
  hintFor,
  isUnfinishedTail,
  type ReadOptions,
  segmentOptions,
} from '../source/read-log.ts';
import { LogIndex } from './log-index.ts';

export interface IndexOptions extends ReadOptions {
  /** Which entries become rows; all by default. Damage is selected as in `Selector`. */
  readonly selection?: Selection;
}

export interface IndexProgress {
  readonly doneBytes: number;
  readonly totalBytes: number;
}

export interface UpdateOptions {
  readonly signal?: AbortSignal;
  /** Called after each chunk. The next one is read when this resolves. */
  readonly onProgress?: (progress: IndexProgress) => Promise<void>;
}

/** Keeps the index of a log up to date. */
export interface Indexer {
  readonly index: LogIndex;
  /** Indexes what is new; false if nothing is. Errors: `no-such-file`, `not-permitted`, `disk-failed`. */
  update(options?: UpdateOptions): Promise<boolean>;
}

/** The state after the last valid entry. Everything after it is scanned again when the file changes. */
interface Checkpoint {
  /** The end of that entry in its segment; 0 if the segment has none. */
  readonly offset: number;
  readonly rowCount: number;
  readonly passedCount: number;
  readonly continuity: Continuity;
  /** Where that entry begins; undefined if the segment has none. */
  readonly lastOffset: number | undefined;
}

const EMPTY: Checkpoint = { offset: 0, rowCount: 0, passedCount: 0, continuity: {}, lastOffset: undefined };

/** Builds the index of a log, and updates it when the log grows, gets another segment, or is truncated by its node. */
export class LogIndexer implements Indexer {
  readonly index = new LogIndex();
  readonly #options: IndexOptions;
  readonly #fold = BatchCrcChecker.create();
  #location: LogLocation;
  #selector: Selector | undefined;
  /** The position of the current segment in the location. */
  #at = 0;
  #checkpoint = EMPTY;
  /** The path, role, length and time of the file that was scanned last: if they are the same, so is the file. */
  #scannedVersion = '';
  /** The selected range of indexes has ended. */
  #isOver = false;

  constructor(location: LogLocation, options: IndexOptions = {}) {
    this.#options = options;
    this.#location = options.selection?.segmentsOf(location) ?? location;
    this.#beginAnew();
  }

  async update({ signal, onProgress }: UpdateOptions = {}): Promise<boolean> {
    if (this.#isOver) return false;
    await this.#findSegments();
    if (await this.#wasTruncated()) this.#beginAnew();
    const sizes: number[] = [];
    for (const { path } of this.#location.segments) sizes.push(await fileBytes(path));
    const onBytes = async (bytes: number) => {
      const doneBytes = sum(sizes.slice(0, this.#at)) + bytes;
      await onProgress?.({ doneBytes, totalBytes: Math.max(doneBytes, sum(sizes)) });
    };
    let isChanged = false;
    for (;;) {
      if (await this.#updateSegment(onBytes, signal)) isChanged = true;
      const isLast = this.#at + 1 >= this.#location.segments.length;
      if (isLast || this.#isOver || signal?.aborted === true) return isChanged;
      this.#at++;
      const { rowCount, passedCount } = this.index;
      this.#checkpoint = { ...this.#checkpoint, offset: 0, lastOffset: undefined, rowCount, passedCount };
    }
  }

  /** Scans the current segment from the checkpoint on; false if the file has not changed. */
  async #updateSegment(
    onBytes: (bytes: number) => Promise<void>,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    const segment = this.#segment;
    const { offset: startOffset, rowCount, passedCount, continuity } = this.#checkpoint;
    // An unreadable hint does not matter here: only `raft log verify` gives a verdict.
    const hint = await hintFor(this.#location, segment).catch(() => 0n);
    const scanOptions = segmentOptions(this.#location, segment, continuity);
    await using file = await LogFile.open(segment.path);
    const { bytes, modifiedMs } = await file.version();
    const version = `${segment.path} ${scanOptions.segment} ${bytes} ${modifiedMs}`;
    if (version === this.#scannedVersion) return false;
    this.index.truncate(rowCount, passedCount);
    this.index.startSegment(segment);
    const last = { offset: 0, end: 0, rowCount };
    const visitor = this.#visitor(last, hint);
    const scan = scanLog({ ...scanOptions, fold: this.#fold, startOffset, fileBytes: bytes }, visitor);
    let step = scan.next();
    while (!step.done) {
      const { position, length } = step.value;
      step = scan.next(await file.read(position, length));
      await onBytes(position + Math.min(length, SCAN_CHUNK_BYTES));
      if (this.#isOver || signal?.aborted === true) return true;
    }
    if (step.value.last !== undefined)
      this.#checkpoint = {
        offset: last.end,
        rowCount: last.rowCount,
        passedCount: this.index.passedCount,
        continuity: continuityAfter(continuity, step.value),
        lastOffset: last.offset,
      };
    const missing = missingCommitted(step.value, scanOptions.firstIndex, hint);
    if (missing !== undefined) visitor.problem(missing);
    this.#scannedVersion = version;
    return true;
  }

  /** Makes rows of what a scan finds, and notes the last valid entry in `last`. */
  #visitor(last: { offset: number; end: number; rowCount: number }, hint: bigint): Required<ScanVisitor> {
    return {
      frame: (offset, index, term, size, bytes, at) => {
        if (this.#isOver) return;
        const verdict = this.#selector?.see({
          type: 'entry',
          frame: decodeFrameUnchecked(bytes, at, offset),
        });
        this.#isOver = verdict?.isOver === true;
        if (verdict?.isShown !== false) this.index.addEntry(offset, index, term, bytes, at);
        else if (!this.#isOver) this.index.passEntry();
        last.offset = offset;
        last.end = offset + FRAME_HEADER_BYTES + size;
        last.rowCount = this.index.rowCount;
      },
      problem: (found) => {
        const problem = judgedByHint(found, hint);
        if (this.#isOver || (this.#options.writer === 'running' && isUnfinishedTail(problem))) return;
        if (this.#selector?.see({ type: 'problem', problem }).isShown !== false)
          this.index.addDamage(problem);
      },
    };
  }

  get #segment(): SegmentFile {
    return requirePresent(this.#location.segments[this.#at], 'the segment that is indexed');
  }

  async #findSegments(): Promise<void> {
    if (this.#location.kind === 'file') return;
    const [first, ...later] = await segmentsFrom(this.#location.segments[0]);
    if (first === undefined) return;
    const known = this.#location.segments.slice(0, this.#at + 1);
    // A node deletes a segment only if a snapshot has its entries.
    const before = (first.firstIndex ?? 1n) - 1n;
    const { snapshotIndex = 0n } = this.#location;
    this.#location = {
      ...this.#location,
      segments: [first, ...later],
      snapshotIndex: before > snapshotIndex ? before : snapshotIndex,
    };
    if (known.some(({ name }, i) => this.#location.segments[i]?.name !== name)) this.#beginAnew();
  }

  #beginAnew(): void {
    this.index.truncate(0, 0);
    this.#at = 0;
    this.#scannedVersion = '';
    this.#checkpoint = EMPTY;
    const { selection } = this.#options;
    this.#selector = selection === undefined ? undefined : new Selector(selection, this.#location);
  }

  /** Whether the last valid entry is gone: a new leader has overwritten it. */
  async #wasTruncated(): Promise<boolean> {
    const { lastOffset, continuity } = this.#checkpoint;
    if (lastOffset === undefined || continuity.firstIndex === undefined) return false;
    const header = await readHeaderAt(this.#segment, lastOffset);
    return header?.index !== continuity.firstIndex - 1n || header.term !== continuity.previousTerm;
  }
}
