import { toUSVString } from 'node:util';
import { RaftError } from '../../../lib/errors.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { isPreallocated } from '../../../logfmt/damage.ts';
import { encodeRawFrame } from '../../../logfmt/frame.ts';
import { createLogSource } from '../../log/create-source.ts';
import { type OutputRowOptions, readSelectedItems } from '../../log/entry/output-rows.ts';
import { decodeEntryPayload, getPayloadKind } from '../../log/entry/payload.ts';
import type { LogLocation } from '../../log/locate.ts';
import type { LogProgress } from '../../log/progress.ts';
import { EXPORT_COLUMNS, type ExportRow, toExportRow } from './export-row.ts';

/** Counters that an export updates while it runs. */
export interface ExportCounters {
  entries: number;
  /** The number of damaged regions that were skipped. */
  problems: number;
  /** Counted only by `exportPeterbourgonLog`: entries such as no-ops, which that library would apply as commands. */
  nonCommands: number;
}

interface TextExportOptions extends OutputRowOptions {
  /** Whether to put an apostrophe before each formula in CSV, so that a spreadsheet reads it as text. Default: true. */
  readonly escapesFormulas?: boolean;
}

type TextRow = { readonly [Column in keyof ExportRow]: string | number | true | null };

const CHUNK_CHARACTERS = 64 * 1024;

/** Matches the start of a formula. A spreadsheet may drop the white space before it. */
const FORMULA_PATTERN = /^(?:[\t\r]|\s*[=+@-])/;
const NEGATIVE_NUMBER_PATTERN = /^ *-(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;

/** Yields the entries of a log as table rows. Damage is skipped and counted. */
export async function* exportRows(
  location: LogLocation,
  counters: ExportCounters,
  options: OutputRowOptions = {},
): AsyncGenerator<ExportRow, void> {
  for await (const { segment, item } of readSelectedItems(location, options)) {
    if (item.type === 'problem') {
      if (!isPreallocated(item.problem)) counters.problems++;
      continue;
    }
    // Skip entries that a later leader has overwritten, so that each index appears once.
    if (item.isOverwritten === true) continue;
    counters.entries++;
    yield toExportRow(item.frame, segment.name);
  }
}

/** Yields the entries of a log as NDJSON or CSV, in chunks of many lines. */
export async function* exportAsText(
  location: LogLocation,
  format: 'ndjson' | 'csv',
  counters: ExportCounters,
  options: TextExportOptions = {},
): AsyncGenerator<string, void> {
  let chunk = format === 'csv' ? `${EXPORT_COLUMNS.join(',')}\n` : '';
  for await (const row of exportRows(location, counters, options)) {
    const fields = toTextRow(row);
    chunk += format === 'csv' ? formatCsvLine(fields, options) : formatNdjsonLine(fields);
    if (chunk.length < CHUNK_CHARACTERS) continue;
    yield chunk;
    chunk = '';
  }
  if (chunk !== '') yield chunk;
}

/**
 * Yields the entries 1 to `throughIndex` as a log file of the Go library peterbourgon/raft. That library treats every
 * entry as committed, so `throughIndex` must be committed. Throws `damaged` if an entry is damaged or missing.
 */
export async function* exportPeterbourgonLog(
  location: LogLocation,
  throughIndex: bigint,
  counters: ExportCounters,
  progress?: LogProgress,
): AsyncGenerator<Uint8Array, void> {
  let lastIndex = 0n;
  for await (const segmentItem of createLogSource(location).read()) {
    if (lastIndex >= throughIndex) return;
    const { item } = segmentItem;
    if (item.type === 'problem') {
      if (!item.problem.fatal) continue;
      throw createIncompleteLogError(location, lastIndex, throughIndex);
    }
    if (item.frame.index !== lastIndex + 1n) throw createIncompleteLogError(location, lastIndex, throughIndex);
    progress?.(segmentItem);
    lastIndex = item.frame.index;
    counters.entries++;
    if (getPayloadKind(decodeEntryPayload(item.frame)) !== 'command') counters.nonCommands++;
    yield encodeRawFrame(item.frame);
  }
  if (lastIndex < throughIndex) throw createIncompleteLogError(location, lastIndex, throughIndex);
}

/** Converts a row for CSV or NDJSON. A uint64 becomes a decimal string, so that no reader rounds it. */
function toTextRow(row: ExportRow): TextRow {
  return {
    ...row,
    index: String(row.index),
    term: String(row.term),
    sequence: row.sequence === null ? null : String(row.sequence),
    command: row.command && Buffer.from(row.command).toString('base64'),
    time: row.time?.toISOString() ?? null,
  };
}

/** Strict readers refuse a whole file for one unpaired surrogate, so it becomes U+FFFD, as in CSV and Parquet. */
function formatNdjsonLine(fields: TextRow): string {
  const line = JSON.stringify(fields);
  if (!line.includes('\\ud')) return `${line}\n`;
  return `${JSON.stringify(fields, (_, value) => (typeof value === 'string' ? toUSVString(value) : value))}\n`;
}

/** RFC 4180, but with a line feed at the end. Null becomes an empty field, and an empty string is quoted. */
function formatCsvLine(fields: TextRow, { escapesFormulas = true }: TextExportOptions): string {
  const cells = EXPORT_COLUMNS.map((column) => {
    const value = fields[column] ?? null;
    if (value === true) return 'true';
    return escapesFormulas && typeof value === 'string' && isFormula(value) ? `'${value}` : value;
  });
  return `${cells.map(formatCsvField).join(',')}\n`;
}

function isFormula(text: string): boolean {
  return FORMULA_PATTERN.test(text) && !NEGATIVE_NUMBER_PATTERN.test(text);
}

function formatCsvField(value: string | number | null): string {
  if (value === null) return '';
  const text = String(value);
  return text === '' || /[",\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

function createIncompleteLogError(location: LogLocation, lastValidIndex: bigint, throughIndex: bigint): RaftError {
  const problem =
    lastValidIndex === 0n
      ? 'does not begin with a valid entry of index 1'
      : `is only valid up to index ${lastValidIndex}`;
  return new RaftError('damaged', `${location.path} ${problem}, but the export needs entries up to ${throughIndex}.`, {
    suggestions: location.isStaged
      ? ['Choose another --format.']
      : [
          suggest('log verify', [location.path], 'lists the damage'),
          suggest('log repair', [location.path], 'shows what can be done'),
        ],
  });
}
