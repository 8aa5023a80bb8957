import { SEARCH_STEP_MS_MAX } from '../../../lib/limits.ts';
import { decodeEntryPayload, findEntryCaller } from '../../log/entry/payload.ts';
import { createWordFilter } from '../../log/entry/word-filter.ts';
import { decodeRowEntry, readEntryExcerpts } from '../../log/index/row-content.ts';
import type { RowLookup } from '../../log/index/row-index.ts';
import type { EntryContent, LogEntry } from '../../model/foreign-entry.ts';
import type { TimeLimitedCondition } from './condition.ts';
import { TimeLimitedPattern } from './pattern.ts';

export interface SearchRequest {
  /** A JavaScript regular expression, as for `--grep`. It also matches the name of a caller. */
  readonly pattern: string;
  readonly direction: 'forward' | 'backward';
  /** The row from which to search. This row itself is tested last. */
  readonly fromRow: number;
}

export interface SearchOptions {
  readonly signal: AbortSignal;
  /** Called after each batch with the row that the search has reached. */
  readonly onProgress?: (row: number) => void;
}

export interface MatchOptions {
  /** Whether to select the entries that do not match. */
  readonly isNegated?: boolean;
  /** Excludes entries, whether or not they match. */
  readonly isHidden?: ((entry: EntryContent) => boolean) | undefined;
  /** Ends the search early, with an incomplete result. */
  readonly signal?: AbortSignal | undefined;
}

export const SEARCH_BATCH_ROWS = 1_000;

/** Large values make a batch shorter, because a search reports its matches and its progress between batches. */
const BATCH_BYTES_MAX = 4 * 1024 * 1024;

/** The pattern blocks the keyboard while it runs, so it gets about this much of the log at a time. */
const STEP_BYTES = 512 * 1024;

/** Returns the length of the batch that begins at the edge `cursor`, and extends up or down toward the edge `limit`. */
export function countBatchRows(log: RowLookup, cursor: number, limit: number): number {
  let count = Math.min(SEARCH_BATCH_ROWS, Math.abs(limit - cursor));
  for (; count > 1; count = Math.ceil(count / 2)) {
    const from = limit > cursor ? cursor : cursor - count;
    const [first, last] = [log.getRow(from), log.getRow(from + count - 1)];
    // Another system may keep its log in a B-tree, where offsets say nothing about sizes.
    if (first.segment.format !== undefined) break;
    if (first.segment.path === last.segment.path && last.offset - first.offset <= BATCH_BYTES_MAX) break;
  }
  return count;
}

/**
 * Returns the nearest matching row in one direction, wrapping around at the end; undefined if there is none or `signal`
 * aborts. Errors: `usage` if the expression is invalid or too slow; `not-permitted`, `disk-failed`.
 */
export async function findNearestMatch(
  log: RowLookup,
  { pattern: patternSource, direction, fromRow }: SearchRequest,
  { signal, onProgress }: SearchOptions,
): Promise<number | undefined> {
  const pattern = new TimeLimitedPattern(patternSource);
  const isForward = direction === 'forward';
  const above = { start: 0, end: isForward ? fromRow + 1 : fromRow };
  const below = { start: above.end, end: Infinity };
  for (const { start, end } of isForward ? [below, above] : [above, below]) {
    for (let cursor = isForward ? start : end; !signal.aborted;) {
      const [top, bottom] = [isForward ? cursor : start, Math.min(log.rowCount, isForward ? end : cursor)];
      if (top >= bottom) break;
      const from = isForward ? top : bottom - countBatchRows(log, bottom, top);
      const to = isForward ? top + countBatchRows(log, top, bottom) : bottom;
      const matchingRow = (await findMatchingRows(log, pattern, { from, to }, { signal })).at(isForward ? 0 : -1);
      if (matchingRow !== undefined) return signal.aborted ? undefined : matchingRow;
      cursor = isForward ? to : from;
      onProgress?.(cursor);
    }
  }
  return undefined;
}

/** Returns the matching rows in `[from, to)`. Errors: see `findNearestMatch`. */
export async function findMatchingRows(
  log: RowLookup,
  pattern: TimeLimitedPattern | TimeLimitedCondition,
  { from, to }: { readonly from: number; readonly to: number },
  { isNegated = false, isHidden, signal }: MatchOptions = {},
): Promise<readonly number[]> {
  const rows = Array.from({ length: to - from }, (_, i) => log.getRow(from + i));
  let position = 0;
  const matchingRows: number[] = [];
  const step: { readonly row: number; readonly entry: LogEntry }[] = [];
  let stepBytes = 0;
  const isPattern = pattern instanceof TimeLimitedPattern;
  const finishStep = async () => {
    const entries = step.map(({ entry }) => entry);
    const matches = new Set(
      isPattern
        ? pattern.findMatchingItems(
            entries.map((entry) => listTexts(entry, log)),
            SEARCH_STEP_MS_MAX,
          )
        : await pattern.findMatchingEntries(entries, SEARCH_STEP_MS_MAX),
    );
    for (const [i, { row }] of step.splice(0).entries()) if (matches.has(i) !== isNegated) matchingRows.push(row);
    stepBytes = 0;
  };
  const mayMatch = isPattern && !isNegated ? createWordFilter(pattern.source) : undefined;
  for await (const excerpt of readEntryExcerpts(rows, mayMatch, Infinity)) {
    if (signal?.aborted) return matchingRows;
    // The entry may have been replaced since the log was indexed.
    const entry = decodeRowEntry(excerpt);
    if (entry === undefined || isHidden?.(entry)) continue;
    position = rows.indexOf(excerpt.row, position);
    const { index, term, offset } = excerpt.row;
    step.push({ row: from + position, entry: { index, term, offset, ...entry } });
    stepBytes += entry.size;
    if (stepBytes >= STEP_BYTES) await finishStep();
  }
  await finishStep();
  return matchingRows;
}

function listTexts(entry: LogEntry, { members }: RowLookup): readonly string[] {
  const texts = members.listSearchableTexts(entry.index, decodeEntryPayload(entry));
  const caller = findEntryCaller(entry);
  return caller === undefined ? texts : [...texts, caller];
}
