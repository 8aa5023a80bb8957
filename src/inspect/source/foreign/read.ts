import { OverwriteTracker } from '../../entry/overwrites.ts';
import type { LogEntry } from '../../systems/foreign-entry.ts';
import type { ForeignReader } from '../../systems/log-format.ts';
import type { LogLocation } from '../locate.ts';
import type { LogItem, SegmentItem } from '../log-file.ts';
import type { ReadOptions } from '../read-log.ts';
import { ForeignScan } from './scan.ts';

interface ForeignReadOptions extends ReadOptions {
  readonly signal?: AbortSignal | undefined;
}

/** Reads a foreign log (etcd, Consul, Nomad, Vault) one item at a time. See `readForeignBatches`. */
export async function* readForeignLog(
  ...args: Parameters<typeof readForeignBatches>
): AsyncGenerator<SegmentItem, void> {
  for await (const batch of readForeignBatches(...args)) yield* batch;
}

/**
 * Reads a foreign log in batches, because awaiting each item takes longer than reading it. Throws if `signal` aborts.
 *
 * In an append-only log, a new leader overwrites entries by appending the same indexes again. Unless
 * `marksOverwritten` is false, such entries are marked: in one pass if the log records its commit index, or else in
 * two. Only then is `onInitialStateChecked` called, once the reader knows whether the initial state is empty.
 */
export async function* readForeignBatches(
  location: LogLocation,
  onInitialStateChecked: (reader: ForeignReader) => void = () => {},
  { marksOverwritten = true, signal }: ForeignReadOptions = {},
): AsyncGenerator<readonly SegmentItem[], void> {
  const [{ format }] = location.segments;
  const needsOverwriteCheck = marksOverwritten && format?.canIndexesRepeat === true;
  // The formats that record their cluster id also record their commit index.
  if (needsOverwriteCheck && format.recordsClusterId) yield* readInOnePass(location, onInitialStateChecked, signal);
  else yield* readWithPrescan(location, { needsOverwriteCheck, onInitialStateChecked, signal });
}

async function* readInOnePass(
  location: LogLocation,
  onInitialStateChecked: (reader: ForeignReader) => void,
  signal: AbortSignal | undefined,
): AsyncGenerator<readonly SegmentItem[], void> {
  const buffer = new UncommittedBuffer();
  let [segment] = location.segments;
  const scan = new ForeignScan(location, {
    onEntry: (frame) => buffer.add({ segment, item: { type: 'entry', frame } }),
    onProblem: (problem) => buffer.add({ segment, item: { type: 'problem', problem } }),
  });
  let hasCalledBack = false;
  for (segment of location.segments) {
    for await (const _ of scan.readSegment(segment, location)) {
      signal?.throwIfAborted();
      if (scan.reader.isInitialStateKnown !== true) continue;
      if (!hasCalledBack) onInitialStateChecked(scan.reader);
      hasCalledBack = true;
      yield buffer.takeCommitted(scan.reader.committedThrough);
    }
  }
  if (!hasCalledBack) onInitialStateChecked(scan.reader);
  yield buffer.takeAll();
}

async function* readWithPrescan(
  location: LogLocation,
  {
    needsOverwriteCheck,
    onInitialStateChecked,
    signal,
  }: Pick<ForeignReadOptions, 'signal'> & {
    readonly needsOverwriteCheck: boolean;
    readonly onInitialStateChecked: (reader: ForeignReader) => void;
  },
): AsyncGenerator<readonly SegmentItem[], void> {
  const overwrites = new OverwriteTracker();
  if (needsOverwriteCheck) {
    let entriesSeen = 0;
    const onEntry = ({ index }: LogEntry) => overwrites.observe(entriesSeen++, index);
    const prescan = new ForeignScan(location, { onEntry, onProblem: () => {} });
    await prescan.readAll(location, signal);
    onInitialStateChecked(prescan.reader);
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
  for (const segment of location.segments) {
    for await (const _ of scan.readSegment(segment, location)) {
      signal?.throwIfAborted();
      yield items.map((item) => ({ segment, item }));
      items = [];
    }
  }
}

/** Buffers the items of an append-only log until they are committed, and so can no longer be overwritten. */
class UncommittedBuffer {
  #items: SegmentItem[] = [];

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
    const items = this.#items;
    this.#items = [];
    return items;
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
