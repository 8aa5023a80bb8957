import { requirePresent } from '../../../lib/assert.ts';
import { sleep } from '../../../lib/sys/sleep.ts';
import type { LogTable } from './log-table.ts';
import { TimeLimitedPattern } from './pattern.ts';
import {
  countBatchRows,
  findMatchingRows,
  SEARCH_BATCH_ROWS,
  type SearchOptions,
  type SearchRequest,
} from './search.ts';

const REINDEX_WAIT_MS = 50;
const AFTER_ANY_INDEX = 2n ** 64n;

/**
 * Like `findNearestMatch`, for every version of each entry in a table. It proceeds by index, because a compaction may
 * renumber the rows meanwhile.
 */
export async function findTableMatch(
  table: LogTable,
  { pattern: source, direction, fromRow }: SearchRequest,
  { signal, onProgress }: SearchOptions,
): Promise<number | undefined> {
  const pattern = new TimeLimitedPattern(source);
  const isForward = direction === 'forward';
  if (fromRow >= table.rows.rowCount) return undefined;
  const origin = table.rows.at(fromRow).index;
  for (let reached = origin, hasWrapped = false; !signal.aborted;) {
    const { rows, columns } = table;
    const run = isForward
      ? rows.runs.find(({ from, length }) => from + BigInt(length - 1) > reached)
      : rows.runs.findLast(({ from }) => from < reached);
    if (hasWrapped && (run === undefined || (isForward ? reached >= origin : reached <= origin))) return undefined;
    if (run === undefined) {
      hasWrapped = true;
      reached = isForward ? -1n : AFTER_ANY_INDEX;
      continue;
    }
    const edge = Math.max(0, Math.min(run.length, Number(reached - run.from) + (isForward ? 1 : 0)));
    const limit = isForward ? Math.min(run.length, edge + SEARCH_BATCH_ROWS) : Math.max(0, edge - SEARCH_BATCH_ROWS);
    const holders = run.versions.map(({ columns: [column = 0] }) => column);
    if (
      holders.some((column) => rows.findEntry(rows.at(run.firstRow + Math.max(edge, limit) - 1), column) === undefined)
    ) {
      await sleep(REINDEX_WAIT_MS, signal);
      continue;
    }
    const logs = holders.map(
      (column) => [requirePresent(columns[column], 'a log').rows, Number(run.cells[column])] as const,
    );
    const count = Math.min(
      Math.abs(limit - edge),
      ...logs.map(([log, first]) => countBatchRows(log, first + edge, first + limit)),
    );
    const [from, to] = isForward ? [edge, edge + count] : [edge - count, edge];
    const searches = logs.map(async ([log, first]) => {
      const range = { from: first + from, to: first + to };
      return (await findMatchingRows(log, pattern, range, { signal })).map((row) => row - first);
    });
    const offsets = (await Promise.all(searches)).flat();
    reached = run.from + BigInt(isForward ? Math.min(to - 1, ...offsets) : Math.max(from, ...offsets));
    const position = table.rows.findRowByIndex(reached);
    if (offsets.length > 0 && position?.isExact === true) return position.row;
    onProgress?.(position?.row ?? 0);
  }
  return undefined;
}
