// Scans a log's files to build its `RowIndex`, in which each entry and each damaged byte range is one row. A native
// log is one that this project wrote; a frame is one checksummed record in it.

import { dirname } from 'node:path';
import { requirePresent } from '../../../lib/assert.ts';
import { sum } from '../../../lib/math.ts';
import { BatchCrcChecker } from '../../../logfmt/batch-crc.ts';
import { decodeFrameUnchecked, FRAME_HEADER_BYTES } from '../../../logfmt/frame.ts';
import type { ScanResult, ScanVisitor } from '../../../logfmt/scan.ts';
import { readCommitHint } from '../commit-hint.ts';
import { type Selection, Selector } from '../entry/selection.ts';
import { readKnownCommitIndex } from '../known-commit.ts';
import { getDataDirectory, hasSnapshotBeforeLog, type LogLocation, listSegments, type SegmentFile } from '../locate.ts';
import { LogFile, readFrameHeaderAt } from '../log-file.ts';
import { readSegmentSize } from '../progress.ts';
import type { ReadOptions } from '../read-log.ts';
import { advanceContinuity, type Continuity, scanSegment } from '../scan-segment.ts';
import { listSnapshotFiles } from '../snapshot-file.ts';
import { RewriteDetector } from './rewrite-detector.ts';
import { RowIndex } from './row-index.ts';

export interface IndexerOptions extends ReadOptions {
  /** The user's filter: only these entries become rows. Default: all. */
  readonly selection?: Selection;
}

export interface IndexerProgress {
  readonly doneBytes: number;
  readonly totalBytes: number;
}

export interface UpdateOptions {
  readonly signal?: AbortSignal;
  /** Called after each chunk. The next chunk is not read until the promise resolves. */
  readonly onProgress?: (progress: IndexerProgress) => Promise<void>;
}

/** Keeps the `RowIndex` of a log up to date. */
export interface Indexer {
  readonly rows: RowIndex;
  /** The files of the whole log at the last update, including those that a selection skips. */
  readonly location: LogLocation;
  /** The commit index that the log itself records, as `raft log diff` reads it; 0 if there is none. */
  readonly committedThrough: bigint;
  /** Indexes new data and returns whether there was any. Errors: `no-such-file`, `not-permitted`, `disk-failed`. */
  update(options?: UpdateOptions): Promise<boolean>;
  /** Reports an unreadable row. The next update starts over, unless that has already failed to help. */
  invalidate(): void;
}

/** The indexer's state after the last valid entry. When the file changes, scanning resumes from here. */
interface ScanCheckpoint {
  /** The end offset of the last valid entry; 0 if the segment has none. */
  readonly endOffset: number;
  readonly rowCount: number;
  /** The number of entries that the selection has filtered out. */
  readonly skippedCount: number;
  /** The index that the next entry must have (`firstIndex`), and the term of the last valid entry. */
  readonly continuity: Continuity;
  /** The start offset of the last valid entry; undefined if the segment has none. */
  readonly lastEntryOffset: number | undefined;
}

const EMPTY_CHECKPOINT: ScanCheckpoint = {
  endOffset: 0,
  rowCount: 0,
  skippedCount: 0,
  continuity: {},
  lastEntryOffset: undefined,
};

/** Indexes a native log, and updates the rows when the log grows, gains a segment or is truncated by its node. */
export class LogIndexer implements Indexer {
  readonly rows = new RowIndex();
  readonly #options: IndexerOptions;
  readonly #crcChecker = BatchCrcChecker.create();
  location: LogLocation;
  #location: LogLocation;
  #selector: Selector | undefined;
  #segmentNumber = 0;
  readonly #rewrites = new RewriteDetector();
  #checkpoint = EMPTY_CHECKPOINT;
  /** Identifies the state of the last scanned file, so that an unchanged file is skipped. */
  #scannedFileFingerprint = '';
  /** Whether the scan has passed the last Raft index that the selection includes. */
  #isPastSelection = false;

  constructor(location: LogLocation, options: IndexerOptions = {}) {
    this.#options = options;
    this.location = location;
    this.#location = options.selection?.skipEarlierSegments(location) ?? location;
    this.#reset();
  }

  invalidate(): void {
    this.#rewrites.hasUnreadableRow = true;
  }

  get committedThrough(): bigint {
    return this.rows.commitIndex ?? 0n;
  }

  async update({ signal, onProgress }: UpdateOptions = {}): Promise<boolean> {
    const { snapshotIndex = 0n } = this.location;
    await this.#refreshSegments();
    // The hint is read first, so that it never covers a row that a new leader has replaced since.
    const commitIndex = await readKnownCommitIndex(
      this.#location,
      await readCommitHint(this.#location).catch(() => 0n),
    );
    if ((await this.#rewrites.shouldRestart(this.location.segments)) || (await this.#wasTruncated())) this.#reset();
    if (this.#isPastSelection) return false;
    let isChanged = commitIndex !== this.rows.commitIndex || snapshotIndex !== (this.location.snapshotIndex ?? 0n);
    this.rows.commitIndex = commitIndex;
    const segmentSizes: number[] = [];
    for (const segment of this.#location.segments) segmentSizes.push(await readSegmentSize(segment));
    const onBytesScanned = async (bytes: number) => {
      const doneBytes = sum(segmentSizes.slice(0, this.#segmentNumber)) + bytes;
      await onProgress?.({ doneBytes, totalBytes: Math.max(doneBytes, sum(segmentSizes)) });
    };
    for (;;) {
      if (await this.#scanCurrentSegment(onBytesScanned, signal)) isChanged = true;
      const isLastSegment = this.#segmentNumber + 1 >= this.#location.segments.length;
      if (isLastSegment || this.#isPastSelection || signal?.aborted === true) break;
      this.#segmentNumber++;
      const { rowCount, skippedCount } = this.rows;
      this.#checkpoint = { ...this.#checkpoint, endOffset: 0, lastEntryOffset: undefined, rowCount, skippedCount };
    }
    await this.#rewrites.watchDamage(this.rows);
    return isChanged;
  }

  /** Scans the current segment from the checkpoint. Returns false if the file has not changed. */
  async #scanCurrentSegment(
    onBytesScanned: (bytes: number) => Promise<void>,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    const segment = this.#currentSegment;
    const { endOffset: startOffset, rowCount, skippedCount, continuity } = this.#checkpoint;
    await using file = await LogFile.openSegment(segment);
    const { bytes, modifiedAtMs } = await file.readSizeAndMtime();
    const fileFingerprint = [
      segment.path,
      this.#location.segments.length,
      this.rows.commitIndex,
      bytes,
      modifiedAtMs,
    ].join();
    if (fileFingerprint === this.#scannedFileFingerprint) return false;
    this.rows.truncate(rowCount, skippedCount);
    this.rows.startSegment(segment);
    const lastEntry = { offset: 0, end: 0, rowCount };
    const onScanned = (result: ScanResult) => {
      this.#scannedFileFingerprint = fileFingerprint;
      if (result.last === undefined) return;
      this.#checkpoint = {
        endOffset: lastEntry.end,
        rowCount: lastEntry.rowCount,
        skippedCount: this.rows.skippedCount,
        continuity: advanceContinuity(continuity, result),
        lastEntryOffset: lastEntry.offset,
      };
    };
    const steps: (() => void)[] = [];
    const schedule = this.#selector?.needsSearch
      ? (step: () => void) => steps.push(step)
      : (step: () => void) => step();
    const options = { ...this.#options, ...continuity, batchChecker: this.#crcChecker, startOffset };
    for await (const doneBytes of scanSegment(this.#location, segment, {
      ...options,
      ...this.#createVisitor(lastEntry, schedule),
      onScanned: (result) => schedule(() => onScanned(result)),
    })) {
      await this.#selector?.search({ signal, onSlow: () => onBytesScanned(doneBytes) });
      for (const step of steps.splice(0)) step();
      await onBytesScanned(doneBytes);
      if (this.#isPastSelection || signal?.aborted === true) break;
    }
    return true;
  }

  /** Creates a visitor that adds rows and updates `lastEntry` with each valid entry, both through `schedule`. */
  #createVisitor(
    lastEntry: { offset: number; end: number; rowCount: number },
    schedule: (step: () => void) => void,
  ): ScanVisitor {
    return {
      frame: (offset, index, term, commandBytes, chunk, frameStart) => {
        // An entry past the selection can still bound the time of one in it.
        this.rows.changeTimes.observe(index, term, chunk, frameStart + FRAME_HEADER_BYTES, commandBytes);
        if (this.#isPastSelection) return;
        this.rows.members.observe(index, chunk, frameStart + FRAME_HEADER_BYTES, commandBytes);
        const decision = this.#selector?.evaluate({
          type: 'entry',
          frame: decodeFrameUnchecked(chunk, frameStart, offset),
        });
        this.#isPastSelection = decision?.shouldStop === true;
        schedule(() => {
          if (decision?.isShown !== false) this.rows.addEntry(offset, index, term, chunk, frameStart);
          else if (!decision.shouldStop) this.rows.skipEntry();
          lastEntry.offset = offset;
          lastEntry.end = offset + FRAME_HEADER_BYTES + commandBytes;
          lastEntry.rowCount = this.rows.rowCount;
        });
      },
      problem: (problem) => {
        if (this.#isPastSelection) return;
        this.rows.members.observeDamage(problem);
        if (this.#selector?.evaluate({ type: 'problem', problem }).isShown !== false)
          schedule(() => this.rows.addDamage(problem));
      },
    };
  }

  get #currentSegment(): SegmentFile {
    return requirePresent(this.#location.segments[this.#segmentNumber], 'the segment that is indexed');
  }

  /** Lists the files again, and starts over if the start of the log has changed. */
  async #refreshSegments(): Promise<void> {
    const previous = this.#location;
    if (previous.kind === 'file') return;
    const [first, ...later] = await listSegments(dirname(previous.segments[0].path));
    if (first === undefined) return;
    // Snapshots are listed last, because a node deletes a segment only after a snapshot covers its entries.
    const snapshots = await listSnapshotFiles(getDataDirectory(previous) ?? previous.path);
    this.location = { ...this.location, segments: [first, ...later], snapshotIndex: snapshots.at(-1)?.index ?? 0n };
    this.#location = this.#options.selection?.skipEarlierSegments(this.location) ?? this.location;
    const hasMoved = previous.segments[0].name !== this.#location.segments[0].name;
    if (hasMoved || hasSnapshotBeforeLog(previous) !== hasSnapshotBeforeLog(this.#location)) this.#reset();
  }

  #reset(): void {
    this.#isPastSelection = false;
    this.rows.truncate(0, 0);
    this.#segmentNumber = 0;
    this.#scannedFileFingerprint = '';
    this.#checkpoint = EMPTY_CHECKPOINT;
    const { selection } = this.#options;
    this.#selector = selection === undefined ? undefined : new Selector(selection, this.#location);
  }

  /** Whether the last valid entry is gone, because a new leader has overwritten it. */
  async #wasTruncated(): Promise<boolean> {
    const { lastEntryOffset, continuity } = this.#checkpoint;
    if (lastEntryOffset === undefined || continuity.firstIndex === undefined) return false;
    const header = await readFrameHeaderAt(this.#currentSegment, lastEntryOffset);
    return header?.index !== continuity.firstIndex - 1n || header.term !== continuity.previousTerm;
  }
}
