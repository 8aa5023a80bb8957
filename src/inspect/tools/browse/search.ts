import { SEARCH_STEP_MS_MAX, SEARCH_TEXT_CHARACTERS_MAX } from '../../../lib/limits.ts';
import { RESERVATION_PREFIX } from '../../../raft/model/lock.ts';
import { listSearchableTexts } from '../../log/entry/entry-summary.ts';
import { decodeEntryPayload } from '../../log/entry/payload.ts';
import { createWordFilter } from '../../log/entry/word-filter.ts';
import { decodeRowEntry, readEntryExcerpts } from '../../log/index/row-content.ts';
import type { RowLookup } from '../../log/index/row-index.ts';
import type { EntryContent } from '../../model/foreign-entry.ts';
import { TimeLimitedPattern } from './pattern.ts';

export interface SearchRequest {
  /** A JavaScript regular expression, as for `--grep`. */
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
}

export const SEARCH_BATCH_ROWS = 1_000;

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
    for (let cursor = isForward ? start : end; !signal.aborted; ) {
      const to = Math.min(end, log.rowCount, isForward ? cursor + SEARCH_BATCH_ROWS : cursor);
      const from = isForward ? cursor : Math.max(start, to - SEARCH_BATCH_ROWS);
      if (from >= to) break;
      const matchingRow = (await findMatchingRows(log, pattern, { from, to })).at(isForward ? 0 : -1);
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
  pattern: TimeLimitedPattern,
  { from, to }: { readonly from: number; readonly to: number },
  { isNegated = false, isHidden }: MatchOptions = {},
): Promise<readonly number[]> {
  const rows = Array.from({ length: to - from }, (_, i) => log.getRow(from + i));
  let position = 0;
  const entryRowNumbers: number[] = [];
  const textsPerEntry: (readonly string[])[] = [];
  const mayMatch = isNegated ? undefined : createWordFilter(pattern.source);
  for await (const excerpt of readEntryExcerpts(rows, mayMatch)) {
    // The entry may have been replaced since the log was indexed.
    const entry = decodeRowEntry(excerpt);
    if (entry === undefined || isHidden?.(entry)) continue;
    position = rows.indexOf(excerpt.row, position);
    entryRowNumbers.push(from + position);
    const payload = decodeEntryPayload(entry);
    // The list shows members by name, so a search must find the names.
    const texts = listSearchableTexts(payload);
    const hasMembers =
      payload.kind === 'foreign'
        ? (payload.member ?? payload.servers) !== undefined
        : payload.kind === 'configuration' || texts[0]?.includes(RESERVATION_PREFIX);
    const names = hasMembers ? [log.members.describe(excerpt.row.index, payload, SEARCH_TEXT_CHARACTERS_MAX)] : [];
    textsPerEntry.push([...texts, ...names].map((text) => text.slice(0, SEARCH_TEXT_CHARACTERS_MAX)));
  }
  const matches = new Set(pattern.findMatchingItems(textsPerEntry, SEARCH_STEP_MS_MAX));
  return entryRowNumbers.filter((_, i) => matches.has(i) !== isNegated);
}
