import { RaftError } from '../../../lib/errors.ts';
import { createLogSource } from '../../log/create-source.ts';
import { decodeEntryPayload, getPayloadTimeMs } from '../../log/entry/payload.ts';
import { decodeRowEntry, readEntryExcerpts } from '../../log/index/row-content.ts';
import type { RowLookup } from '../../log/index/row-index.ts';
import type { LogLocation } from '../../log/locate.ts';

export interface TimeMatch {
  readonly row: number;
  /** A caveat for the user, if the entries have no timestamps and the row is an estimate. */
  readonly note?: string;
}

/** The size of the first batch of rows to read. It is small because most entries have a timestamp. */
const PROBE_ROWS_MIN = 8;
const PROBE_ROWS_MAX = 1_000;

const ESTIMATED_TIME_NOTE = 'These entries have no timestamps. This is the earliest possible match.';

interface TimestampedRow {
  readonly row: number;
  readonly timeMs: number;
}

/**
 * Finds the first row written at or after a time; undefined if there is none yet. This is a binary search, so it may
 * miss the first such row if timestamps are out of order. Errors: `usage` if the log has no time information;
 * `not-permitted`, `disk-failed`.
 */
export async function findRowByTime(
  location: LogLocation,
  log: RowLookup,
  sinceMs: number,
  signal: AbortSignal,
): Promise<TimeMatch | undefined> {
  const estimatedTimes = await createLogSource(location).estimateTimes();
  // Times are estimated only if most entries lack one, as in etcd. The few timestamps in such a log are "hints".
  if (estimatedTimes === undefined) {
    const row = await findFirstRowSince(log, sinceMs, signal);
    return row === undefined ? undefined : { row };
  }
  if (!estimatedTimes.hasHints) throw createNoTimestampsError();
  const firstIndex = estimatedTimes.findIndexRange(sinceMs, Number.POSITIVE_INFINITY).from;
  const indexMatch = firstIndex > log.extent.index ? undefined : log.findRowByIndex(firstIndex);
  return indexMatch && { row: indexMatch.row, note: ESTIMATED_TIME_NOTE };
}

async function findFirstRowSince(log: RowLookup, timeMs: number, signal: AbortSignal): Promise<number | undefined> {
  let [low, high] = [0, log.rowCount];
  let firstMatchingRow: number | undefined;
  let hasSeenTimestamp = false;
  while (low < high && !signal.aborted) {
    const middle = Math.floor((low + high) / 2);
    const probe = await findFirstTimestampedRow(log, middle, high, signal);
    hasSeenTimestamp ||= probe !== undefined;
    if (probe !== undefined && probe.timeMs < timeMs) {
      low = probe.row + 1;
    } else {
      firstMatchingRow = probe?.row ?? firstMatchingRow;
      high = middle;
    }
  }
  if (!hasSeenTimestamp && !signal.aborted && log.rowCount > 0) throw createNoTimestampsError();
  return firstMatchingRow;
}

async function findFirstTimestampedRow(
  log: RowLookup,
  from: number,
  to: number,
  signal: AbortSignal,
): Promise<TimestampedRow | undefined> {
  let batchRows = PROBE_ROWS_MIN;
  for (let nextRow = from; nextRow < to && !signal.aborted; batchRows = Math.min(2 * batchRows, PROBE_ROWS_MAX)) {
    const start = nextRow;
    const rows = Array.from({ length: Math.min(batchRows, to - nextRow) }, (_, i) => log.getRow(start + i));
    nextRow += rows.length;
    for await (const excerpt of readEntryExcerpts(rows)) {
      const entry = decodeRowEntry(excerpt);
      const timeMs = entry && getPayloadTimeMs(decodeEntryPayload(entry));
      if (timeMs !== undefined) return { row: start + rows.indexOf(excerpt.row), timeMs };
    }
  }
  return undefined;
}

function createNoTimestampsError(): RaftError {
  return new RaftError('usage', 'This log has no timestamps.');
}
