import { RaftError } from '../../lib/errors.ts';
import { payloadOf, timeOf } from '../entry/payload.ts';
import type { LogLocation } from '../source/locate.ts';
import { sourceOf } from '../source/source-of.ts';
import type { LogLookup } from './log-index.ts';
import { entryIn, readEntries } from './row-content.ts';

export interface TimeRequest {
  /** The time that is looked for, in milliseconds since 1970. `nearMs` is that of the entry where the user is, if it is known. */
  readonly timeMs: (nearMs: number | undefined) => number;
  readonly fromRow: number;
}

export interface FoundTime {
  readonly row: number;
  /** What to know about it, if the entries have no times. */
  readonly note?: string;
}

/** Most entries have a time, so few are read at first. */
const PROBE_ROWS_MIN = 8;
const PROBE_ROWS_MAX = 1_000;

const WITHOUT_TIMES = 'These entries have no times. This is the first one that can be from then.';

interface TimedRow {
  readonly row: number;
  readonly timeMs: number;
}

/**
 * The first row that was written at a time or later; undefined if there is none yet. Few entries are read, so where times go
 * back from one entry to the next, it is one of those places. Errors: `usage` if nothing says when the entries were written;
 * `not-permitted`, `disk-failed`.
 */
export async function findTime(
  location: LogLocation,
  log: LogLookup,
  { timeMs: timeNear, fromRow }: TimeRequest,
  signal: AbortSignal,
): Promise<FoundTime | undefined> {
  const times = await sourceOf(location).times();
  if (times === undefined) {
    const near = await timedRow(log, fromRow, Math.min(log.rowCount, fromRow + PROBE_ROWS_MAX), signal);
    const row = await firstSince(log, timeNear(near?.timeMs), signal);
    return row === undefined ? undefined : { row };
  }
  if (!times.areKnown) throw withoutTimes();
  const here = fromRow < log.rowCount ? log.rowAt(fromRow) : undefined;
  const near = here?.type === 'entry' ? times.timeOf(here.index) : undefined;
  const { from } = times.between(timeNear(near?.timeMs), Number.POSITIVE_INFINITY);
  const found = from > log.extent.index ? undefined : log.rowOfIndex(from);
  return found && { row: found.row, note: WITHOUT_TIMES };
}

async function firstSince(log: LogLookup, timeMs: number, signal: AbortSignal): Promise<number | undefined> {
  let [low, high] = [0, log.rowCount];
  let first: number | undefined;
  let hasTimes = false;
  while (low < high && !signal.aborted) {
    const middle = Math.floor((low + high) / 2);
    const timed = await timedRow(log, middle, high, signal);
    hasTimes ||= timed !== undefined;
    if (timed !== undefined && timed.timeMs < timeMs) {
      low = timed.row + 1;
    } else {
      first = timed?.row ?? first;
      high = middle;
    }
  }
  if (!hasTimes && !signal.aborted && log.rowCount > 0) throw withoutTimes();
  return first;
}

/** The first entry with a time from a row on. */
async function timedRow(
  log: LogLookup,
  from: number,
  to: number,
  signal: AbortSignal,
): Promise<TimedRow | undefined> {
  let count = PROBE_ROWS_MIN;
  for (let at = from; at < to && !signal.aborted; count = Math.min(2 * count, PROBE_ROWS_MAX)) {
    const start = at;
    const rows = Array.from({ length: Math.min(count, to - at) }, (_, i) => log.rowAt(start + i));
    at += rows.length;
    for await (const found of readEntries(rows)) {
      const entry = entryIn(found);
      const timeMs = entry && timeOf(payloadOf(entry));
      if (timeMs !== undefined) return { row: start + rows.indexOf(found.row), timeMs };
    }
  }
  return undefined;
}

function withoutTimes(): RaftError {
  return new RaftError('usage', 'Nothing in this log says when its entries were written.');
}
