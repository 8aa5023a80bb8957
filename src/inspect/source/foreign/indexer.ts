import { sum } from '../../../lib/sum.ts';
import { type RecordLocation, RowIndex } from '../../browse/log-index.ts';
import type { Indexer, IndexOptions, UpdateOptions } from '../../browse/log-indexer.ts';
import { Selector } from '../../entry/selection.ts';
import type { LogLocation } from '../locate.ts';
import type { SegmentItem } from '../log-file.ts';
import { fileBytes } from '../progress.ts';
import { ForeignTail, type TailItem } from './tail.ts';

/** Builds the index of another system's log, and updates it when that grows. */
export class ForeignIndexer implements Indexer {
  readonly index = new RowIndex();
  readonly #location: LogLocation;
  readonly #tail: ForeignTail;
  readonly #selector: Selector | undefined;
  /** The rows without damage at the end, which may be a write in progress. */
  #settled = { rowCount: 0, skippedCount: 0 };
  /** Of commands that are in several entries, and whose last one has not come. */
  readonly #parts = new Map<bigint, readonly RecordLocation[]>();

  constructor(location: LogLocation, { selection }: IndexOptions = {}) {
    this.#location = location;
    this.#tail = new ForeignTail(location);
    this.#selector =
      selection === undefined ? undefined : new Selector(selection, selection.skipEarlierSegments(location));
  }

  async update({ signal, onProgress }: UpdateOptions = {}): Promise<boolean> {
    let isChanged = false;
    const totalBytes = sum(
      await Promise.all(this.#location.segments.map(({ path }) => fileBytes(path).catch(() => 0))),
    );
    for await (const items of this.#tail.look()) {
      if (!isChanged) this.index.truncate(this.#settled.rowCount, this.#settled.skippedCount);
      isChanged = true;
      for (const item of items) this.#add(item);
      await onProgress?.({ doneBytes: Math.min(totalBytes, this.index.extent.offset), totalBytes });
      if (signal?.aborted === true) break;
    }
    return isChanged;
  }

  #add({ segment, item, isOpen }: TailItem): void {
    this.index.startSegment(segment);
    const isShown = this.#selector?.evaluate(item).isShown !== false;
    if (item.type === 'entry')
      this.index.addForeign(item.frame, { isShown, ...this.#earlierParts(segment, item) });
    else if (isShown) this.index.addDamage(item.problem);
    if (!isOpen) this.#settled = { rowCount: this.index.rowCount, skippedCount: this.index.skippedCount };
  }

  /** What the last part of a command needs to be shown as a whole. */
  #earlierParts(
    segment: SegmentItem['segment'],
    { frame: { offset, foreign } }: Extract<SegmentItem['item'], { readonly type: 'entry' }>,
  ): { readonly earlierParts?: readonly RecordLocation[] } {
    if (foreign?.partOf === undefined) return {};
    const earlierParts = this.#parts.get(foreign.partOf) ?? [];
    if (foreign.payload.whole === null) {
      this.#parts.set(foreign.partOf, [...earlierParts, { segment, offset }]);
      return {};
    }
    this.#parts.delete(foreign.partOf);
    return { earlierParts };
  }
}
