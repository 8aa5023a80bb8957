import { stat } from 'node:fs/promises';
import type { LogEntry } from '../../systems/foreign-entry.ts';
import type { TimeHint } from '../../systems/foreign-replay.ts';
import type { LogLocation } from '../locate.ts';
import type { LogProgress } from '../progress.ts';
import { LogTimes } from './log-times.ts';
import { ForeignScan } from './scan.ts';

/** Scans a foreign log and collects the time hints of its entries and files. */
export async function readLogTimes(
  location: LogLocation,
  progress?: LogProgress,
): Promise<{ readonly times: LogTimes; readonly lastIndex: bigint }> {
  const clock = location.segments[0].format?.createClock?.();
  const times = new LogTimes();
  let last: LogEntry | undefined;
  const scan = new ForeignScan(location, {
    onEntry: (frame) => {
      last = frame;
      const hint = clock === undefined ? getExactTime(frame) : clock.observe(frame);
      if (hint !== undefined) times.addHint(frame.index, hint);
    },
    onProblem: () => {},
  });
  for (const segment of location.segments) {
    for await (const _ of scan.read(segment, location))
      if (last !== undefined) progress?.({ segment, item: { type: 'entry', frame: last } });
    if (last !== undefined) times.addFileEnd(last.index, (await stat(segment.path)).mtimeMs);
  }
  return { times, lastIndex: last?.index ?? 0n };
}

function getExactTime({ foreign }: LogEntry): TimeHint | undefined {
  const timeMs = foreign?.payload.timeMs;
  return timeMs === undefined ? undefined : { timeMs, is: 'exact' };
}
