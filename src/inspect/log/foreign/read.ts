import { OverwriteTracker } from '../entry/overwrites.ts';
import type { LogLocation } from '../locate.ts';
import type { LogItem, SegmentItem } from '../log-file.ts';
import { createBatchNamer } from '../names.ts';
import type { ReadOptions } from '../read-log.ts';
import { ForeignScan } from './scan.ts';

interface ForeignReadOptions extends ReadOptions {
  readonly signal?: AbortSignal | undefined;
  /** Called once. `isNonEmpty` means that the server had data before the log's first entry, as after a restore. */
  readonly onInitialState?: (isNonEmpty: boolean) => void;
}

/**
 * Reads a log of etcd, Consul, Nomad or Vault in batches, because awaiting each item takes longer than reading it.
 * Throws if `signal` aborts.
 *
 * In an append-only log, a new leader overwrites entries by appending the same indexes again. Unless
 * `marksOverwritten` is false, such entries are marked: in one pass if the log records its commit index, or else in
 * two. `onInitialState` is called only if the log is append-only and `marksOverwritten` is not false.
 */
export async function* readForeignBatches(
  location: LogLocation,
  options: ForeignReadOptions = {},
): AsyncGenerator<readonly SegmentItem[], void> {
  const { marksOverwritten = true, signal, onInitialState } = options;
  const [{ format }] = location.segments;
  const overwrites = new OverwriteTracker();
  if (marksOverwritten && format?.canIndexesRepeat === true) {
    // The formats that record their cluster id also record their commit index.
    if (format.recordsClusterId) return yield* readInOnePass(location, options);
    let entriesSeen = 0;
    const prescan = new ForeignScan(location, { onEntry: ({ index }) => overwrites.observe(entriesSeen++, index) });
    await prescan.readAll(signal);
    onInitialState?.(prescan.reader.startsFromNonEmptyState === true);
  }
  let items: LogItem[] = [];
  let entryNumber = 0;
  const scan = new ForeignScan(location, {
    onEntry: (frame) => {
      const isOverwritten = overwrites.isOverwritten(entryNumber++, frame.index);
      items.push(isOverwritten ? { type: 'entry', frame, isOverwritten } : { type: 'entry', frame });
    },
    onProblem: (problem) => items.push({ type: 'problem', problem }),
  });
  const nameCallers = createBatchNamer(scan.reader, location.segments[0]);
  for (const segment of location.segments) {
    for await (const _ of scan.readSegment(segment)) {
      signal?.throwIfAborted();
      yield (await nameCallers(items)).map((item) => ({ segment, item }));
      items = [];
    }
  }
}

/** Whether the log has its first entry, and the server had no data before. Reads only the start of the log. */
export async function beginsWithEmptyState(location: LogLocation): Promise<boolean> {
  let hadData = false;
  const onInitialState = (isNonEmpty: boolean) => {
    hadData = isNonEmpty;
  };
  for await (const batch of readForeignBatches(location, { onInitialState }))
    for (const { item } of batch) if (item.type === 'entry') return item.frame.index === 1n && !hadData;
  return false;
}

async function* readInOnePass(
  location: LogLocation,
  { signal, onInitialState }: ForeignReadOptions,
): AsyncGenerator<readonly SegmentItem[], void> {
  const buffer = new UncommittedBuffer();
  let [segment] = location.segments;
  const scan = new ForeignScan(location, {
    onEntry: (frame) => buffer.add({ segment, item: { type: 'entry', frame } }),
    onProblem: (problem) => buffer.add({ segment, item: { type: 'problem', problem } }),
  });
  let hasReportedInitialState = false;
  for (segment of location.segments) {
    for await (const _ of scan.readSegment(segment)) {
      signal?.throwIfAborted();
      if (scan.reader.isInitialStateKnown !== true) continue;
      if (!hasReportedInitialState) onInitialState?.(scan.reader.startsFromNonEmptyState === true);
      hasReportedInitialState = true;
      yield buffer.takeCommitted(scan.reader.committedThrough);
    }
  }
  if (!hasReportedInitialState) onInitialState?.(scan.reader.startsFromNonEmptyState === true);
  yield buffer.takeAll();
}

/** Buffers the items of an append-only log until they are committed, and so can no longer be overwritten. */
class UncommittedBuffer {
  readonly #items: SegmentItem[] = [];

  add(segmentItem: SegmentItem): void {
    if (segmentItem.item.type === 'entry') this.#markOverwrittenFrom(segmentItem.item.frame.index);
    this.#items.push(segmentItem);
  }

  /** Removes and returns, in order, the items before the first entry that can still be overwritten. */
  takeCommitted(committedThrough: bigint): readonly SegmentItem[] {
    const firstUncommitted = this.#items.findIndex(
      ({ item }) => item.type === 'entry' && item.isOverwritten !== true && item.frame.index > committedThrough,
    );
    return firstUncommitted === -1 ? this.takeAll() : this.#items.splice(0, firstUncommitted);
  }

  takeAll(): readonly SegmentItem[] {
    return this.#items.splice(0);
  }

  /** Marks the entries from `index` on as overwritten: Raft rewrites an index only after truncating the log there. */
  #markOverwrittenFrom(index: bigint): void {
    for (let position = this.#items.length - 1; position >= 0; position--) {
      const bufferedItem = this.#items[position];
      if (bufferedItem?.item.type !== 'entry' || bufferedItem.item.isOverwritten === true) continue;
      if (bufferedItem.item.frame.index < index) return;
      this.#items[position] = { ...bufferedItem, item: { ...bufferedItem.item, isOverwritten: true } };
    }
  }
}
