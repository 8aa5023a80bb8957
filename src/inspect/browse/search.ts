import { SEARCH_STEP_MS_MAX, SEARCH_TEXT_CHARACTERS_MAX } from '../../lib/limits.ts';
import { searchableTexts } from '../entry/entry-words.ts';
import { payloadOf } from '../entry/payload.ts';
import type { LogLookup } from './log-index.ts';
import { Pattern } from './pattern.ts';
import { entryIn, readEntries } from './row-content.ts';

export interface SearchRequest {
  /** A JavaScript regular expression, as for `--grep`. */
  readonly pattern: string;
  readonly direction: 'forward' | 'backward';
  /** The search begins at the row next to this one. */
  readonly fromRow: number;
}

export interface SearchOptions {
  readonly signal: AbortSignal;
  /** Called after each step with the row that the search has reached. */
  readonly onProgress?: (row: number) => void;
}

/** So many rows are read and matched at a time. */
export const STEP_ROWS = 1_000;

/**
 * The nearest entry in a direction that matches; undefined if there is none or the signal came. Errors: `usage` for an
 * invalid expression and for one that takes too long; `not-permitted`, `disk-failed`.
 */
export async function findRow(
  log: LogLookup,
  { pattern: source, direction, fromRow }: SearchRequest,
  { signal, onProgress }: SearchOptions,
): Promise<number | undefined> {
  const pattern = new Pattern(source);
  const isForward = direction === 'forward';
  let at = isForward ? fromRow + 1 : fromRow;
  while (!signal.aborted && (isForward ? at < log.rowCount : at > 0)) {
    const from = isForward ? at : Math.max(0, at - STEP_ROWS);
    const to = isForward ? Math.min(log.rowCount, at + STEP_ROWS) : at;
    const found = (await matchingRows(log, pattern, { from, to })).at(isForward ? 0 : -1);
    if (found !== undefined) return signal.aborted ? undefined : found;
    at = isForward ? to : from;
    onProgress?.(at);
  }
  return undefined;
}

/** The entries that match among the rows from `from` to before `to`. Errors: as `findRow`. */
export async function matchingRows(
  log: LogLookup,
  pattern: Pattern,
  { from, to }: { readonly from: number; readonly to: number },
): Promise<readonly number[]> {
  const rows = Array.from({ length: to - from }, (_, i) => log.rowAt(from + i));
  const numbers = new Map(rows.map((row, i) => [row, from + i]));
  const entries: number[] = [];
  const texts: (readonly string[])[] = [];
  for await (const found of readEntries(rows)) {
    // The entry may have been replaced since the log was indexed.
    const entry = entryIn(found);
    const number = numbers.get(found.row);
    if (entry === undefined || number === undefined) continue;
    entries.push(number);
    texts.push(searchableTexts(payloadOf(entry)).map((text) => text.slice(0, SEARCH_TEXT_CHARACTERS_MAX)));
  }
  return pattern.matching(texts, SEARCH_STEP_MS_MAX).flatMap((i) => entries[i] ?? []);
}
