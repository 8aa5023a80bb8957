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
 * Reads a foreign log in batches, because awaiting each item takes longer than reading it. `onStartKnown` receives
 * the reader once it knows whether an earlier state precedes the log. Throws if `signal` aborts.
 *
 * In an append-only log, a new leader overwrites entries by appending others with the same indexes. Committed entries
 * are never overwritten, so a log that records its commit index (a format that records its cluster id does both) is
 * read in one pass. Any other append-only log is first scanned for overwritten entries, unless `marksOverwritten` is
 * false.
 */
export async function* readForeignBatches(
  location: LogLocation,
  onStartKnown: (reader: ForeignReader) => void = () => {},
  { marksOverwritten = true, signal }: ForeignReadOptions = {},
): AsyncGenerator<readonly SegmentItem[], void> {
  const [{ format }] = location.segments;
  const needsOverwriteCheck = marksOverwritten && format?.isAppendOnly === true;
  if (needsOverwriteCheck && format.recordsClusterId) yield* readInOnePass(location, onStartKnown, signal);
  else yield* readWithPrescan(location, { needsOverwriteCheck, onStartKnown: onStartKnown, signal });
}

async function* readInOnePass(
  location: LogLocation,
  onStartKnown: (reader: ForeignReader) => void,
  signal: AbortSignal | undefined,
): AsyncGenerator<readonly SegmentItem[], void> {
  const buffer = new UncommittedBuffer();
  let [segment] = location.segments;
  const scan = new ForeignScan(location, {
    onEntry: (frame) => buffer.add({ segment, item: { type: 'entry', frame } }),
    onProblem: (problem) => buffer.add({ segment, item: { type: 'problem', problem } }),
  });
  let hasNotified = false;
  for (segment of location.segments) {
    for await (const _ of scan.read(segment, location)) {
      signal?.throwIfAborted();
      if (scan.reader.isStartKnown !== true) continue;
      if (!hasNotified) onStartKnown(scan.reader);
      hasNotified = true;
      yield buffer.takeCommitted(scan.reader.committedThrough);
    }
  }
  if (!hasNotified) onStartKnown(scan.reader);
  yield buffer.takeAll();
}

async function* readWithPrescan(
  location: LogLocation,
  {
    needsOverwriteCheck,
    onStartKnown,
    signal,
  }: Pick<ForeignReadOptions, 'signal'> & {
    readonly needsOverwriteCheck: boolean;
    readonly onStartKnown: (reader: ForeignReader) => void;
  },
): AsyncGenerator<readonly SegmentItem[], void> {
  const overwrites = new OverwriteTracker();
  if (needsOverwriteCheck) {
    let entriesSeen = 0;
    const onEntry = ({ index }: LogEntry) => overwrites.observe(entriesSeen++, index);
    const prescan = new ForeignScan(location, { onEntry: onEntry, onProblem: () => {} });
    await prescan.readAll(location, signal);
    onStartKnown(prescan.reader);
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
    for await (const _ of scan.read(segment, location)) {
      signal?.throwIfAborted();
      yield items.map((item) => ({ segment, item }));
      items = [];
    }
  }
}

/**
 * Buffers the items of an append-only log until it is known whether they were overwritten. A new leader overwrites
 * only uncommitted entries.
 */
class UncommittedBuffer {
  #items: SegmentItem[] = [];

  add(segmentItem: SegmentItem): void {
    if (segmentItem.item.type === 'entry') this.#markOverwrittenFrom(segmentItem.item.frame.index);
    this.#items.push(segmentItem);
  }

  /** Removes and returns, in order, the items before the first entry that can still be overwritten. */
  takeCommitted(committedThrough: bigint): readonly SegmentItem[] {
    const firstUncommitted = this.#items.findIndex(
      ({ item }) =>
        item.type === 'entry' && item.isOverwritten !== true && item.frame.index > committedThrough,
    );
    return firstUncommitted === -1 ? this.takeAll() : this.#items.splice(0, firstUncommitted);
  }

  /** Removes and returns all items. Call it at the end of the log. */
  takeAll(): readonly SegmentItem[] {
    const items = this.#items;
    this.#items = [];
    return items;
  }

  /** Marks the entries from `index` on as overwritten: Raft rewrites an index only after truncating the log there. */
  #markOverwrittenFrom(index: bigint): void {
    for (let at = this.#items.length - 1; at >= 0; at--) {
      const buffered = this.#items[at];
      if (buffered?.item.type !== 'entry' || buffered.item.isOverwritten === true) continue;
      if (buffered.item.frame.index < index) return;
      this.#items[at] = { ...buffered, item: { ...buffered.item, isOverwritten: true } };
    }
  }
}
