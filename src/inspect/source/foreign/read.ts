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

/** Reads a foreign log one item at a time. See `readForeignBatches`. */
export async function* readForeignLog(
  ...args: Parameters<typeof readForeignBatches>
): AsyncGenerator<SegmentItem, void> {
  for await (const batch of readForeignBatches(...args)) yield* batch;
}

/**
 * Reads a foreign log in batches, because awaiting each item takes longer than reading it. `onStartKnown` receives
 * the reader once it knows how the log starts. Throws if `signal` aborts.
 *
 * In an append-only log, a new leader overwrites entries by appending others with the same indexes. Committed entries
 * are never overwritten, so a log that records its commit index is read in one pass. Any other append-only log is
 * first scanned for overwritten entries, unless `marksOverwritten` is false.
 */
export async function* readForeignBatches(
  location: LogLocation,
  onLearned: (reader: ForeignReader) => void = () => {},
  { marksOverwritten = true, signal }: ForeignReadOptions = {},
): AsyncGenerator<readonly SegmentItem[], void> {
  const [{ format }] = location.segments;
  const marks = marksOverwritten && format?.isAppendOnly === true;
  if (marks && format.recordsClusterId) yield* readInOnePass(location, onLearned, signal);
  else yield* readWithPrescan(location, { marks, onStartKnown: onLearned, signal });
}

async function* readInOnePass(
  location: LogLocation,
  onLearned: (reader: ForeignReader) => void,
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
      if (!hasNotified) onLearned(scan.reader);
      hasNotified = true;
      yield buffer.takeCommitted(scan.reader.committedThrough);
    }
  }
  if (!hasNotified) onLearned(scan.reader);
  yield buffer.takeAll();
}

async function* readWithPrescan(
  location: LogLocation,
  {
    marks,
    onStartKnown,
    signal,
  }: Pick<ForeignReadOptions, 'signal'> & {
    readonly marks: boolean;
    readonly onStartKnown: (reader: ForeignReader) => void;
  },
): AsyncGenerator<readonly SegmentItem[], void> {
  const overwrites = new OverwriteTracker();
  if (marks) {
    let seen = 0;
    const entry = ({ index }: LogEntry) => overwrites.observe(seen++, index);
    const prescan = new ForeignScan(location, { onEntry: entry, onProblem: () => {} });
    await prescan.readAll(location, signal);
    onStartKnown(prescan.reader);
  }
  let items: LogItem[] = [];
  let position = 0;
  const scan = new ForeignScan(location, {
    onEntry: (frame) => {
      const isOverwritten = overwrites.isOverwritten(position++, frame.index);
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

  add(found: SegmentItem): void {
    if (found.item.type === 'entry') this.#markOverwrittenFrom(found.item.frame.index);
    this.#items.push(found);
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
      const found = this.#items[at];
      if (found?.item.type !== 'entry' || found.item.isOverwritten === true) continue;
      if (found.item.frame.index < index) return;
      this.#items[at] = { ...found, item: { ...found.item, isOverwritten: true } };
    }
  }
}
