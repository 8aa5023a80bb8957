import { RaftError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import { isPreallocated } from '../../logfmt/damage.ts';
import { encodeRawFrame } from '../../logfmt/frame.ts';
import { EntryValues } from '../entry/expression/entry-values.ts';
import { type RowOptions, readSelectedItems } from '../entry/rows.ts';
import type { LogLocation } from '../source/locate.ts';
import type { LogProgress } from '../source/progress.ts';
import { sourceOf } from '../source/source-of.ts';
import { EXPORT_COLUMNS, type ExportRow, exportRow } from './export-row.ts';

export interface ExportCount {
  entries: number;
  /** Damaged places, which are skipped. */
  problems: number;
  /** With `exportOriginal`: entries that are not plain commands, although the Go program treats them as such. */
  foreign: number;
}

/** A row of CSV or NDJSON. */
type TextFields = Readonly<Record<keyof ExportRow, string | number | null>>;

/** Rows are written in pieces of about this length. */
const PIECE_CHARACTERS = 64 * 1024;

/** The rows of a log. Damage is skipped and counted. */
export async function* exportRows(
  location: LogLocation,
  count: ExportCount,
  options: RowOptions = {},
): AsyncGenerator<ExportRow, void> {
  for await (const { segment, item } of readSelectedItems(location, options)) {
    if (item.type === 'problem') {
      if (!isPreallocated(item.problem)) count.problems++;
      continue;
    }
    // A table has each index once.
    if (item.isOverwritten === true) continue;
    count.entries++;
    yield exportRow(item.frame, segment.name);
  }
}

/** The entries of a log as NDJSON or CSV, in pieces of many lines. */
export async function* exportTable(
  location: LogLocation,
  format: 'ndjson' | 'csv',
  count: ExportCount,
  options: RowOptions = {},
): AsyncGenerator<string, void> {
  let piece = format === 'csv' ? `${EXPORT_COLUMNS.join(',')}\n` : '';
  for await (const row of exportRows(location, count, options)) {
    const fields = textFields(row);
    piece += format === 'csv' ? csvLine(fields) : `${JSON.stringify(fields)}\n`;
    if (piece.length < PIECE_CHARACTERS) continue;
    yield piece;
    piece = '';
  }
  if (piece !== '') yield piece;
}

/**
 * The entries from index 1 through `through` as a log file of peterbourgon/raft. That program treats every entry in a
 * log as committed, so the caller must not export others. Errors: `damaged` if an entry is damaged or missing.
 */
export async function* exportOriginal(
  location: LogLocation,
  through: bigint,
  count: ExportCount,
  progress?: LogProgress,
): AsyncGenerator<Uint8Array, void> {
  let last = 0n;
  for await (const found of sourceOf(location).read()) {
    if (last >= through) return;
    const { item } = found;
    if (item.type === 'problem') {
      if (!item.problem.fatal) continue;
      throw incomplete(location, last, through);
    }
    if (item.frame.index !== last + 1n) throw incomplete(location, last, through);
    progress?.(found);
    last = item.frame.index;
    count.entries++;
    if (new EntryValues(item.frame).kind !== 'command') count.foreign++;
    yield encodeRawFrame(item.frame);
  }
  if (last < through) throw incomplete(location, last, through);
}

/** A uint64 becomes a decimal string, so that no reader rounds it. */
function textFields(row: ExportRow): TextFields {
  return {
    ...row,
    index: String(row.index),
    term: String(row.term),
    sequence: row.sequence === null ? null : String(row.sequence),
    command: Buffer.from(row.command).toString('base64'),
    time: row.time?.toISOString() ?? null,
  };
}

/** RFC 4180 with line feeds. Null is an empty field, and an empty text is in quotes. */
function csvLine(fields: TextFields): string {
  return `${EXPORT_COLUMNS.map((column) => csvField(fields[column])).join(',')}\n`;
}

function csvField(value: string | number | null): string {
  if (value === null) return '';
  const text = String(value);
  return text === '' || /[",\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

function incomplete(location: LogLocation, last: bigint, through: bigint): RaftError {
  const what =
    last === 0n ? 'does not begin with a valid entry of index 1' : `is only valid up to index ${last}`;
  return new RaftError(
    'damaged',
    `${location.path} ${what}, but the export needs entries up to ${through}.`,
    {
      suggestions: [
        `raft log verify ${quoteShellArg(location.path)}   # lists all damage`,
        `raft log repair ${quoteShellArg(location.path)}   # shows what can be done`,
      ],
    },
  );
}
