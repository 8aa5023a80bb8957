import { maxBigInt, sum } from '../../../lib/math.ts';
import { crc32 } from '../../../logfmt/crc.ts';
import type { LogEntry } from '../../model/foreign-entry.ts';
import { Selector } from '../entry/selection.ts';
import type { Indexer, IndexerOptions, UpdateOptions } from '../index/log-indexer.ts';
import { RewriteDetector } from '../index/rewrite-detector.ts';
import { type RecordLocation, RowIndex } from '../index/row-index.ts';
import { readKnownCommitIndex } from '../known-commit.ts';
import type { LogLocation, SegmentFile } from '../locate.ts';
import { readFileSize } from '../progress.ts';
import { ForeignTailReader, type TailItem } from './tail.ts';

/** Restarts for unreadable rows are this many full scans apart, so that a search or a replay can finish in between. */
const RESTART_SPACING = 20;

/** Records where each entry and damaged range is in a growing log of etcd, Consul, Nomad or Vault. */
export class ForeignIndexer implements Indexer {
  readonly rows = new RowIndex();
  readonly #rewrites = new RewriteDetector();
  readonly #selection: IndexerOptions['selection'];
  #hasUnreadableRow = false;
  #nextRestartAtMs: number | undefined;
  #tailReader: ForeignTailReader;
  #selector: Selector | undefined;
  /** The row counts without trailing damage, which may be a write in progress. The next update drops later rows. */
  #confirmedCounts = { rowCount: 0, skippedCount: 0 };
  /** The locations of the parts seen so far, for each multi-entry command whose last part has not arrived. */
  readonly #pendingParts = new Map<bigint, readonly RecordLocation[]>();

  constructor(location: LogLocation, { selection }: IndexerOptions = {}) {
    this.#tailReader = new ForeignTailReader(location);
    this.#selection = selection;
    this.#resetRows();
  }

  #resetRows(): void {
    this.rows.truncate(0, 0);
    this.#confirmedCounts = { rowCount: 0, skippedCount: 0 };
    this.#pendingParts.clear();
    this.#selector =
      this.#selection && new Selector(this.#selection, this.#selection.skipEarlierSegments(this.location));
  }

  invalidate(): void {
    this.#hasUnreadableRow = true;
  }

  get location(): LogLocation {
    return this.#tailReader.location;
  }

  get committedThrough(): bigint {
    return this.#tailReader.committedThrough;
  }

  async update({ signal, onProgress }: UpdateOptions = {}): Promise<boolean> {
    const location = (await this.location.relocate?.()) ?? this.location;
    const startedAtMs = performance.now();
    // An append-only format can repeat indexes. The others use bbolt, which moves healthy entries with every write.
    if (location.segments[0].format?.canIndexesRepeat === true || startedAtMs >= (this.#nextRestartAtMs ?? 0)) {
      this.#rewrites.hasUnreadableRow = this.#hasUnreadableRow;
      this.#hasUnreadableRow = false;
    }
    let isChanged = await this.#rewrites.shouldRestart(location.segments);
    if (isChanged) {
      this.#nextRestartAtMs = undefined;
      this.#tailReader = new ForeignTailReader(location);
      this.#resetRows();
    }
    const totalBytes = sum(await Promise.all(location.segments.map(({ path }) => readFileSize(path).catch(() => 0))));
    const reportProgress = () => onProgress?.({ doneBytes: Math.min(totalBytes, this.rows.extent.offset), totalBytes });
    for await (const items of this.#tailReader.poll(location)) {
      const decisions = items.map(({ item }) => this.#selector?.evaluate(item));
      await this.#selector?.search({ signal, onSlow: reportProgress });
      if (!isChanged) this.rows.truncate(this.#confirmedCounts.rowCount, this.#confirmedCounts.skippedCount);
      isChanged = true;
      for (const [i, item] of items.entries()) this.#addItem(item, decisions[i]?.isShown !== false);
      await reportProgress();
      if (signal?.aborted === true) break;
    }
    if (!isChanged) return false;
    this.#nextRestartAtMs ??= startedAtMs + RESTART_SPACING * (performance.now() - startedAtMs);
    await this.#rewrites.watchDamage(this.rows);
    const { committedThrough } = this;
    // The database is read only once, because a running server changes it.
    const known = this.rows.commitIndex ?? (await readKnownCommitIndex(this.location, committedThrough));
    if (known !== undefined) this.rows.commitIndex = maxBigInt(known, committedThrough);
    return true;
  }

  #addItem({ segment, item, isProvisional }: TailItem, isShown: boolean): void {
    this.rows.startSegment(segment);
    if (item.type === 'entry')
      this.rows.addForeignEntry(item.frame, {
        isShown,
        commandCrc: isShown && item.frame.foreign?.crc !== undefined ? crc32(item.frame.command) : undefined,
        ...this.#trackSplitCommand(segment, item.frame),
      });
    else if (isShown) this.rows.addDamage(item.problem);
    if (!isProvisional) this.#confirmedCounts = { rowCount: this.rows.rowCount, skippedCount: this.rows.skippedCount };
  }

  /** For the last part of a multi-entry command, returns the locations of the earlier parts. */
  #trackSplitCommand(
    segment: SegmentFile,
    { offset, foreign }: LogEntry,
  ): { readonly earlierParts?: readonly RecordLocation[] } {
    if (foreign?.earlierOffsets?.length)
      return { earlierParts: foreign.earlierOffsets.map((each) => ({ segment, offset: each })) };
    if (foreign?.splitCommandId === undefined) return {};
    const earlierParts = this.#pendingParts.get(foreign.splitCommandId) ?? [];
    // `completeCommand` is null in every part but the last.
    if (foreign.payload.completeCommand === null) {
      this.#pendingParts.set(foreign.splitCommandId, [...earlierParts, { segment, offset }]);
      return {};
    }
    this.#pendingParts.delete(foreign.splitCommandId);
    return { earlierParts };
  }
}
