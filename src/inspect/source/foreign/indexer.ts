import { sum } from '../../../lib/math.ts';
import type { Indexer, IndexOptions, UpdateOptions } from '../../browse/log-indexer.ts';
import { type RecordLocation, RowIndex } from '../../browse/row-index.ts';
import { Selector } from '../../entry/selection.ts';
import type { LogLocation } from '../locate.ts';
import type { SegmentItem } from '../log-file.ts';
import { readFileSize } from '../progress.ts';
import { ForeignTail, type TailItem } from './tail.ts';

/**
 * Builds the row index (which maps each displayed row to a place in a file) for the log of etcd, Consul, Nomad or
 * Vault, and updates it as the log grows.
 */
export class ForeignIndexer implements Indexer {
  readonly index = new RowIndex();
  readonly #location: LogLocation;
  readonly #tail: ForeignTail;
  readonly #selector: Selector | undefined;
  /**
   * The row counts before any damage at the tail. Such damage may be a write in progress, so an update drops its
   * rows.
   */
  #confirmedCounts = { rowCount: 0, skippedCount: 0 };
  /** The locations of the parts seen so far, for each multi-entry command whose last part has not arrived. */
  readonly #pendingParts = new Map<bigint, readonly RecordLocation[]>();

  constructor(location: LogLocation, { selection }: IndexOptions = {}) {
    this.#location = location;
    this.#tail = new ForeignTail(location);
    this.#selector =
      selection === undefined ? undefined : new Selector(selection, selection.skipEarlierSegments(location));
  }

  async update({ signal, onProgress }: UpdateOptions = {}): Promise<boolean> {
    let isChanged = false;
    const totalBytes = sum(
      await Promise.all(this.#location.segments.map(({ path }) => readFileSize(path).catch(() => 0))),
    );
    for await (const items of this.#tail.poll()) {
      if (!isChanged) this.index.truncate(this.#confirmedCounts.rowCount, this.#confirmedCounts.skippedCount);
      isChanged = true;
      for (const item of items) this.#add(item);
      await onProgress?.({ doneBytes: Math.min(totalBytes, this.index.extent.offset), totalBytes });
      if (signal?.aborted === true) break;
    }
    return isChanged;
  }

  #add({ segment, item, isProvisional }: TailItem): void {
    this.index.startSegment(segment);
    const isShown = this.#selector?.evaluate(item).isShown !== false;
    if (item.type === 'entry')
      this.index.addForeignEntry(item.frame, { isShown, ...this.#trackParts(segment, item) });
    else if (isShown) this.index.addDamage(item.problem);
    if (!isProvisional)
      this.#confirmedCounts = { rowCount: this.index.rowCount, skippedCount: this.index.skippedCount };
  }

  /**
   * Tracks the parts of a multi-entry command. For the last part, returns the locations of the earlier ones, which
   * are needed to display the complete command.
   */
  #trackParts(
    segment: SegmentItem['segment'],
    { frame: { offset, foreign } }: Extract<SegmentItem['item'], { readonly type: 'entry' }>,
  ): { readonly earlierParts?: readonly RecordLocation[] } {
    if (foreign?.splitCommandId === undefined) return {};
    const earlierParts = this.#pendingParts.get(foreign.splitCommandId) ?? [];
    if (foreign.payload.whole === null) {
      this.#pendingParts.set(foreign.splitCommandId, [...earlierParts, { segment, offset }]);
      return {};
    }
    this.#pendingParts.delete(foreign.splitCommandId);
    return { earlierParts };
  }
}
