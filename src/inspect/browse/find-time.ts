import { RaftError } from '../../lib/errors.ts';
import { decodeEntryPayload, getPayloadTime } from '../entry/payload.ts';
import { createLogSource } from '../source/create-source.ts';
import type { LogLocation } from '../source/locate.ts';
import { decodeRowEntry, readEntryExcerpts } from './row-content.ts';
import type { RowLookup } from './row-index.ts';

export interface TimeRequest {
  /** Returns the time to search for, in Unix milliseconds. `nearMs` is the time of the selected entry, if known. */
  readonly timeMs: (nearMs: number | undefined) => number;
  readonly fromRow: number;
}

export interface FoundTime {
  readonly row: number;
  /** A caveat for the user, if the entries have no timestamps and the row is an estimate. */
  readonly note?: string;
}

/** The size of the first batch of rows to read. It is small because most entries have a timestamp. */
const PROBE_ROWS_MIN = 8;
const PROBE_ROWS_MAX = 1_000;

const ESTIMATED_TIME_NOTE = 'These entries have no times. This is the first one that can be from then.';

interface TimedRow {
  readonly row: number;
  readonly timeMs: number;
}

/**
 * Finds the first row written at or after a time; undefined if there is none yet. This is a binary search, so if
 * timestamps go backwards it finds any one of the rows at which they cross that time. Errors: `usage` if the log has
 * no time information; `not-permitted`, `disk-failed`.
 */
export async function findRowByTime(
  location: LogLocation,
  log: RowLookup,
  { timeMs: timeNear, fromRow }: TimeRequest,
  signal: AbortSignal,
): Promise<FoundTime | undefined> {
  const times = await createLogSource(location).estimateTimes();
  if (times === undefined) {
    const near = await findTimedRow(log, fromRow, Math.min(log.rowCount, fromRow + PROBE_ROWS_MAX), signal);
    const row = await findFirstRowSince(log, timeNear(near?.timeMs), signal);
    return row === undefined ? undefined : { row };
  }
  if (!times.areKnown) throw createNoTimesError();
  const here = fromRow < log.rowCount ? log.getRow(fromRow) : undefined;
  const near = here?.type === 'entry' ? times.estimateTime(here.index) : undefined;
  const { from } = times.findRange(timeNear(near?.timeMs), Number.POSITIVE_INFINITY);
  const found = from > log.extent.index ? undefined : log.findRowByIndex(from);
  return found && { row: found.row, note: ESTIMATED_TIME_NOTE };
}

async function findFirstRowSince(
  log: RowLookup,
  timeMs: number,
  signal: AbortSignal,
): Promise<number | undefined> {
  let [low, high] = [0, log.rowCount];
  let first: number | undefined;
  let hasTimes = false;
  while (low < high && !signal.aborted) {
    const middle = Math.floor((low + high) / 2);
    const timed = await findTimedRow(log, middle, high, signal);
    hasTimes ||= timed !== undefined;
    if (timed !== undefined && timed.timeMs < timeMs) {
      low = timed.row + 1;
    } else {
      first = timed?.row ?? first;
      high = middle;
    }
  }
  if (!hasTimes && !signal.aborted && log.rowCount > 0) throw createNoTimesError();
  return first;
}

/** Finds the first entry with a timestamp in the rows [`from`, `to`). */
async function findTimedRow(
  log: RowLookup,
  from: number,
  to: number,
  signal: AbortSignal,
): Promise<TimedRow | undefined> {
  let count = PROBE_ROWS_MIN;
  for (let at = from; at < to && !signal.aborted; count = Math.min(2 * count, PROBE_ROWS_MAX)) {
    const start = at;
    const rows = Array.from({ length: Math.min(count, to - at) }, (_, i) => log.getRow(start + i));
    at += rows.length;
    for await (const found of readEntryExcerpts(rows)) {
      const entry = decodeRowEntry(found);
      const timeMs = entry && getPayloadTime(decodeEntryPayload(entry));
      if (timeMs !== undefined) return { row: start + rows.indexOf(found.row), timeMs };
    }
  }
  return undefined;
}

function createNoTimesError(): RaftError {
  return new RaftError('usage', 'Nothing in this log says when its entries were written.');
}
