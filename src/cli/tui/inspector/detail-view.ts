// Renders the inspector's detail pane: the fields of the selected row, and its content as text or as a hex dump. A
// frame is one checksummed record of this program's native log. A foreign log is one of etcd, Consul, Nomad or Vault.

import { decodeRowEntry, type RowBytes, type RowEntry, replaceCommand } from '../../../inspect/browse/row-content.ts';
import type { IndexedDamage, IndexedEntry, IndexedRow, RowLookup } from '../../../inspect/browse/row-index.ts';
import type { MemberHistory } from '../../../inspect/entry/members.ts';
import { decodeEntryPayload, findEntryCaller } from '../../../inspect/entry/payload.ts';
import { SecretMasker } from '../../../inspect/entry/secrets.ts';
import type { IndexName } from '../../../inspect/source/foreign/etcd-past.ts';
import { pluralize } from '../../../lib/text/pluralize.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import { isPreallocated } from '../../../logfmt/damage.ts';
import { FRAME_FIELD_OFFSETS } from '../../../logfmt/frame.ts';
import {
  EMPTY_LINE,
  type Line,
  line,
  type Span,
  type Style,
  span,
  type TerminalSize,
  wrapSpans,
  wrapToLines,
} from '../screen/line.ts';
import { splitAtWidth, wrapShellCommand } from '../screen/text-width.ts';
import { formatHeadline, isBinary, renderEntryFields, renderEntryText, renderRawFields } from './describe-entry.ts';
import { highlightMatches } from './highlight.ts';
import type { EntryEffect } from './history-loader.ts';
import { renderEntryEffect, wrapAndTruncate } from './history-view.ts';
import type { DetailFormat, InspectorState } from './inspector-state.ts';
import { findRow, isSameRow, renderDamage } from './list-view.ts';
import type { InspectorData } from './screen-content.ts';

export interface DetailPane {
  readonly title: string;
  /** The place of the row in its file, for a hex dump. */
  readonly location?: string;
  readonly lines: readonly Line[];
  /** The total number of lines, including those that are scrolled out of view. */
  readonly lineCount: number;
  readonly format: DetailFormat;
}

/** Renders the pane for the selected row. `bytes` and `entryEffect` are undefined until the row has been read. */
export function renderDetailPane(
  state: InspectorState,
  log: RowLookup,
  { bytes, entryEffect, name = 'LOG' }: Pick<InspectorData, 'bytes' | 'entryEffect'> & { readonly name?: string },
  { rows, columns }: TerminalSize,
): DetailPane {
  const blankPane = { lines: [], lineCount: 0, format: state.screenMetrics.detailFormat };
  if (log.rowCount === 0) return { title: 'No entry', ...blankPane };
  const row = log.getRow(Math.min(state.cursor, log.rowCount - 1));
  const title = formatTitle(row, state.indexName);
  if (bytes === undefined || !isSameRow(bytes.row, row)) return { title, ...blankPane };
  const { headerLines, body, format } =
    row.type === 'damage'
      ? buildDamageDetail(row, bytes, describeNeighbours(log, state), name, columns)
      : buildEntryDetail(row, bytes, { entryEffect, members: log.members }, state, columns);
  const lineCount = headerLines.length + body.lineCount;
  const firstLine = Math.min(state.detailTop, Math.max(0, lineCount - rows));
  const shownHeader = headerLines.slice(firstLine, firstLine + rows);
  const firstBodyLine = Math.max(0, firstLine - headerLines.length);
  const shownBody = body.renderRange(firstBodyLine, firstBodyLine + rows - shownHeader.length);
  const location = format === 'hex' ? `offset ${row.offset} of ${row.segment.name}` : '';
  return { title, location, lines: [...shownHeader, ...shownBody], lineCount, format };
}

/** The content of the pane: header lines, then a hex dump or text. */
interface DetailContent {
  readonly headerLines: readonly Line[];
  readonly body: LazyLines;
  readonly format: DetailFormat;
}

/** Lines that are rendered only when they become visible. */
interface LazyLines {
  readonly lineCount: number;
  readonly renderRange: (from: number, to: number) => readonly Line[];
}

const SECRETS_MASKED_NOTE = 'Secrets are masked, so later bytes have other offsets in the file. --secrets shows them.';

/** The selected entry is cached, because a large one is slow to decode and each keystroke redraws the pane. */
const entryContents = new WeakMap<RowBytes, ReturnType<typeof decodeEntryContent>>();

function decodeEntryContent(rowBytes: RowBytes<IndexedEntry>, areSecretsMasked: boolean, members: MemberHistory) {
  const unmaskedEntry = decodeRowEntry(rowBytes);
  if (unmaskedEntry === undefined) return undefined;
  const entry = new SecretMasker(areSecretsMasked).maskEntry(unmaskedEntry, rowBytes.row.segment);
  const payload = decodeEntryPayload(entry);
  return {
    unmaskedEntry,
    entry,
    headline: formatHeadline(rowBytes.row.index, payload, members),
    fields: renderEntryFields(payload, findEntryCaller(entry), members),
    rawFields: renderRawFields(payload),
    isBinary: isBinary(payload),
    text: renderEntryText(payload),
  };
}

function buildEntryDetail(
  row: IndexedEntry,
  rowBytes: RowBytes,
  { entryEffect, members }: { readonly entryEffect: EntryEffect | undefined; readonly members: MemberHistory },
  { chosenFormat, areSecretsMasked, pattern, indexName }: InspectorState,
  columns: number,
): DetailContent {
  const { bytes } = rowBytes;
  const content = entryContents.get(rowBytes) ?? decodeEntryContent({ ...rowBytes, row }, areSecretsMasked, members);
  entryContents.set(rowBytes, content);
  if (content === undefined) {
    const headerLines = [line('This entry was replaced: a new leader has overwritten the end of the log.', 'note')];
    return { headerLines, body: createHexBody(bytes, row.offset, columns, 'bytes'), format: 'hex' };
  }
  const { unmaskedEntry, entry } = content;
  const format = chosenFormat ?? (content.isBinary ? 'hex' : 'text');
  // The headline is cut short only if the lines below it show the rest.
  const linesMax = format === 'hex' ? 1 : content.text.length > 0 ? 2 : Number.POSITIVE_INFINITY;
  const headline = wrapAndTruncate(content.headline, columns, linesMax).map((text) => line(text, 'bold'));
  if (row.isOverwritten === true) headline.push(line('overwritten: a later entry of this log has replaced it', 'note'));
  const isMasked = entry !== unmaskedEntry;
  if (format === 'text') {
    const { summaryLines, diffLines } = renderEntryEffect(entryEffect, columns, indexName);
    const maskedNote = isMasked ? [line('Secrets are masked. --secrets shows them.', 'note')] : [];
    const sections = [[...headline, ...summaryLines], diffLines, [...content.fields, ...maskedNote]];
    const headerLines = sections.flatMap((lines) => (lines.length === 0 ? [] : [...lines, EMPTY_LINE]));
    const text = content.text.flatMap((each) => splitAtWidth(each, columns));
    const shownHeader = text.length === 0 ? headerLines.slice(0, -1) : headerLines;
    return { headerLines: highlightMatches(shownHeader, pattern), body: createTextBody(text, pattern), format };
  }
  const isNative = entry.foreign === undefined;
  const recordFields = isNative ? renderFrameFields(row, entry, columns) : renderForeignFields(row, entry, columns);
  const maskedNote = isMasked ? wrapToLines(SECRETS_MASKED_NOTE, columns, 'note') : [];
  return {
    headerLines: [...highlightMatches(headline, pattern), ...recordFields, ...maskedNote, ...content.rawFields],
    body: createHexBody(replaceCommand(bytes, unmaskedEntry, entry), row.offset, columns, isNative ? 'frame' : 'bytes'),
    format,
  };
}

function buildDamageDetail(
  row: IndexedDamage,
  { bytes }: RowBytes,
  neighbours: readonly string[],
  logName: string,
  columns: number,
): DetailContent {
  const { text: description, style } = renderDamage(row);
  const command = `raft log verify ${quoteShellArg(logName)}   # shows what to do`;
  const remedy = isPreallocated(row) ? [] : wrapShellCommand(command, columns);
  const descriptionLines = [...wrapToLines(description, columns, style), ...remedy.map((text) => line(text))];
  const truncationNote = bytes.length < row.length ? `, of which the first ${bytes.length} are shown` : '';
  const range = `bytes ${row.offset}..${row.offset + row.length}${truncationNote}`;
  return {
    headerLines: [...descriptionLines, ...wrapSpans([span(range), ...neighbours.map((text) => span(text))], columns)],
    body: createHexBody(bytes, row.offset, columns, 'bytes'),
    format: 'hex',
  };
}

function describeNeighbours(log: RowLookup, { cursor, indexName }: InspectorState): readonly string[] {
  const describe = (row: IndexedRow | undefined) => {
    if (row === undefined) return 'nothing';
    return row.type === 'entry' ? formatPosition(row, indexName) : row.kind;
  };
  return [`before it: ${describe(findRow(log, cursor - 1))}`, `after it: ${describe(findRow(log, cursor + 1))}`];
}

/** Renders the header fields of a native frame, with their offsets in the file. */
function renderFrameFields(row: IndexedEntry, entry: RowEntry, columns: number): readonly Line[] {
  const formatRange = (from: number, to: number) => `${row.offset + from}..${row.offset + to}`;
  const { crc, term, index, size, command } = FRAME_FIELD_OFFSETS;
  const pieces = [
    span(`CRC ${formatRange(crc, term)} ${formatPaddedHex(entry.crc ?? 0)} ok`, 'crc'),
    span(`TERM ${formatRange(term, index)} ${row.term}`, 'term'),
    span(`INDEX ${formatRange(index, size)} ${row.index}`, 'index'),
    span(`SIZE ${formatRange(size, command)} ${entry.size}`, 'size'),
    span(`COMMAND ${formatRange(command, command + entry.size)}`),
  ];
  return wrapSpans(pieces, columns);
}

function renderForeignFields(row: IndexedEntry, { size, crc, foreign }: RowEntry, columns: number): readonly Line[] {
  const end = row.offset + (foreign?.recordBytes ?? 0);
  const pieces = [
    span(`record ${row.offset}..${end}`),
    ...(crc === undefined ? [] : [span(`checksum ${formatPaddedHex(crc)} ok`, 'crc')]),
    span(`data ${pluralize(size, 'byte')}`, 'size'),
  ];
  return wrapSpans(pieces, columns);
}

function createTextBody(text: readonly string[], pattern: string | undefined): LazyLines {
  const renderRange = (from: number, to: number) =>
    highlightMatches(text.slice(from, to).map(colourFieldName), pattern);
  return { lineCount: text.length, renderRange };
}

/** Colours the name in a line of JSON or YAML. */
function colourFieldName(text: string): Line {
  const name = /^[\s-]*(?:"[^"]*"|[\w./-]+):(?= |$)/.exec(text)?.[0] ?? '';
  return [span(name, 'kind'), span(text.slice(name.length))];
}

function formatPosition({ index, term }: IndexedEntry, indexName: IndexName): string {
  return indexName === 'index' ? `index ${index}, term ${term}` : `${indexName} ${index}`;
}

function formatTitle(row: IndexedRow, indexName: IndexName): string {
  if (row.type === 'entry') return formatPosition(row, indexName);
  return isPreallocated(row) ? 'zeros' : 'damage';
}

const BYTES_PER_LINE_CHOICES = [32, 16, 8, 4] as const;

/** The style of each frame field with its starting offset, last field first. */
const FIELD_STYLES: readonly (readonly [from: number, style: Style])[] = [
  [FRAME_FIELD_OFFSETS.command, 'plain'],
  [FRAME_FIELD_OFFSETS.size, 'size'],
  [FRAME_FIELD_OFFSETS.index, 'index'],
  [FRAME_FIELD_OFFSETS.term, 'term'],
  [FRAME_FIELD_OFFSETS.crc, 'crc'],
];

/**
 * Creates a hex dump with ASCII text, of bytes that start at `fileOffset`. With the layout `frame`, the header fields
 * are coloured; with `bytes`, nothing is.
 */
function createHexBody(bytes: Uint8Array, fileOffset: number, columns: number, layout: 'frame' | 'bytes'): LazyLines {
  // Choose the widest dump that fits. A line takes 10 columns for the offset, 4 per byte, and 2 for gaps.
  const bytesPerLine = BYTES_PER_LINE_CHOICES.find((count) => 10 + 4 * count + 2 <= columns) ?? 4;
  const lineCount = Math.ceil(bytes.length / bytesPerLine);
  const renderLine = (lineNumber: number): Line => {
    const start = lineNumber * bytesPerLine;
    const lineBytes = bytes.subarray(start, start + bytesPerLine);
    const hexSpans: Span[] = [];
    const asciiSpans: Span[] = [];
    lineBytes.forEach((byte, i) => {
      const style = layout === 'frame' ? getFieldStyle(start + i) : 'plain';
      const gap = i === bytesPerLine / 2 - 1 ? '  ' : ' ';
      appendSpan(hexSpans, formatPaddedHex(byte, 2) + gap, style);
      appendSpan(asciiSpans, byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '.', style);
    });
    const filler = ' '.repeat(3 * (bytesPerLine - lineBytes.length) + (lineBytes.length < bytesPerLine / 2 ? 1 : 0));
    return [span(`${formatPaddedHex(fileOffset + start)}  `, 'dim'), ...hexSpans, span(`${filler} `), ...asciiSpans];
  };
  const renderRange = (from: number, to: number) =>
    Array.from({ length: Math.min(to, lineCount) - from }, (_, i) => renderLine(from + i));
  return { lineCount, renderRange };
}

/** Appends text, merging it into the last span if the style is the same: fewer spans draw faster. */
function appendSpan(spans: Span[], text: string, style: Style): void {
  const last = spans.at(-1);
  if (last?.style === style) spans[spans.length - 1] = span(last.text + text, style);
  else spans.push(span(text, style));
}

function getFieldStyle(frameOffset: number): Style {
  return FIELD_STYLES.find(([from]) => frameOffset >= from)?.[1] ?? 'plain';
}

function formatPaddedHex(value: number, digits = 8): string {
  return value.toString(16).padStart(digits, '0');
}
