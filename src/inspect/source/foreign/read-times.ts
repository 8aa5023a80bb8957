import { stat } from 'node:fs/promises';
import type { LogEntry } from '../../systems/foreign-entry.ts';
import type { TimeHint } from '../../systems/foreign-replay.ts';
import type { LogLocation } from '../locate.ts';
import type { LogProgress } from '../progress.ts';
import { LogTimes } from './log-times.ts';
import { ForeignScan } from './scan.ts';

/** Collects evidence of when the entries of a log such as etcd's were written: timestamps, and file mtimes. */
export async function readLogTimes(
  location: LogLocation,
  progress?: LogProgress,
): Promise<{ readonly times: LogTimes; readonly lastIndex: bigint }> {
  const hintExtractor = location.segments[0].format?.createClock?.();
  const times = new LogTimes();
  let lastEntry: LogEntry | undefined;
  const scan = new ForeignScan(location, {
    onEntry: (frame) => {
      lastEntry = frame;
      const hint = hintExtractor === undefined ? getExactTime(frame) : hintExtractor.observe(frame);
      if (hint !== undefined) times.addHint(frame.index, hint);
    },
    onProblem: () => {},
  });
  for (const segment of location.segments) {
    for await (const _ of scan.readSegment(segment, location))
      if (lastEntry !== undefined) progress?.({ segment, item: { type: 'entry', frame: lastEntry } });
    if (lastEntry !== undefined) times.addFileEnd(lastEntry.index, (await stat(segment.path)).mtimeMs);
  }
  return { times, lastIndex: lastEntry?.index ?? 0n };
}

function getExactTime({ foreign }: LogEntry): TimeHint | undefined {
  const timeMs = foreign?.payload.timeMs;
  return timeMs === undefined ? undefined : { timeMs, precision: 'exact' };
}
