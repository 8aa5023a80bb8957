import { OverwriteTracker } from '../../entry/overwrites.ts';
import type { LogEntry } from '../../systems/foreign-entry.ts';
import type { ForeignReader } from '../../systems/log-format.ts';
import type { LogLocation } from '../locate.ts';
import type { LogItem, SegmentItem } from '../log-file.ts';
import type { ReadOptions } from '../read-log.ts';
import { HeldItems } from './held-items.ts';
import { ForeignScan } from './scan.ts';

interface Options extends ReadOptions {
  readonly signal?: AbortSignal | undefined;
}

/** As `readForeignPieces`, one by one. */
export async function* readForeignLog(
  ...args: Parameters<typeof readForeignPieces>
): AsyncGenerator<SegmentItem, void> {
  for await (const piece of readForeignPieces(...args)) yield* piece;
}

/**
 * Reads the log of another system, many items at a time: to wait for each takes longer than to read it. `onLearned` gets what it says about its start. Throws if the signal comes.
 *
 * In some logs, a new leader overwrites entries by writing others with the same indexes behind them. Entries that are committed
 * stay in force, so a log that names them is read once. Another one is read twice, if it matters: first to learn what is no
 * longer in force.
 */
export async function* readForeignPieces(
  location: LogLocation,
  onLearned: (reader: ForeignReader) => void = () => {},
  { marksOverwritten = true, signal }: Options = {},
): AsyncGenerator<readonly SegmentItem[], void> {
  const [{ format }] = location.segments;
  const marks = marksOverwritten && format?.isAppendOnly === true;
  if (marks && format.namesCluster) yield* readOnce(location, onLearned, signal);
  else yield* readAgain(location, { marks, onLearned, signal });
}

async function* readOnce(
  location: LogLocation,
  onLearned: (reader: ForeignReader) => void,
  signal: AbortSignal | undefined,
): AsyncGenerator<readonly SegmentItem[], void> {
  const held = new HeldItems();
  let [segment] = location.segments;
  const scan = new ForeignScan(location, {
    entry: (frame) => held.add({ segment, item: { type: 'entry', frame } }),
    problem: (problem) => held.add({ segment, item: { type: 'problem', problem } }),
  });
  let isLearned = false;
  for (segment of location.segments) {
    for await (const _ of scan.read(segment, location)) {
      signal?.throwIfAborted();
      if (scan.reader.isStartKnown !== true) continue;
      if (!isLearned) onLearned(scan.reader);
      isLearned = true;
      yield held.take(scan.reader.committedThrough);
    }
  }
  if (!isLearned) onLearned(scan.reader);
  yield held.takeAll();
}

async function* readAgain(
  location: LogLocation,
  {
    marks,
    onLearned,
    signal,
  }: Pick<Options, 'signal'> & {
    readonly marks: boolean;
    readonly onLearned: (reader: ForeignReader) => void;
  },
): AsyncGenerator<readonly SegmentItem[], void> {
  const overwrites = new OverwriteTracker();
  if (marks) {
    let seen = 0;
    const entry = ({ index }: LogEntry) => overwrites.observe(seen++, index);
    const first = new ForeignScan(location, { entry, problem: () => {} });
    await first.readAll(location, signal);
    onLearned(first.reader);
  }
  let items: LogItem[] = [];
  let position = 0;
  const scan = new ForeignScan(location, {
    entry: (frame) => {
      const isOverwritten = overwrites.isOverwritten(position++, frame.index);
      items.push(isOverwritten ? { type: 'entry', frame, isOverwritten } : { type: 'entry', frame });
    },
    problem: (problem) => items.push({ type: 'problem', problem }),
  });
  for (const segment of location.segments) {
    for await (const _ of scan.read(segment, location)) {
      signal?.throwIfAborted();
      yield items.map((item) => ({ segment, item }));
      items = [];
    }
  }
}
