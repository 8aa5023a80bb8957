// Renders the inspector's detail pane: the fields of the selected row, and its content as text or as a hex dump. A
// frame is one checksummed record of this program's native log. A foreign log is one of etcd, Consul, Nomad or Vault.

import { decodeRowEntry, type RowBytes, type RowEntry, replaceCommand } from '../../../inspect/browse/row-content.ts';
import type { IndexedDamage, IndexedEntry, IndexedRow, RowLookup } from '../../../inspect/browse/row-index.ts';
import { decodeEntryPayload, findEntryCaller } from '../../../inspect/entry/payload.ts';
import { SecretMasker } from '../../../inspect/entry/secrets.ts';
import type { IndexName } from '../../../inspect/source/foreign/etcd-past.ts';
import { pluralize } from '../../../lib/text/pluralize.ts';
import { isPreallocated } from '../../../logfmt/damage.ts';
import { FRAME_FIELD_OFFSETS } from '../../../logfmt/frame.ts';
import { EMPTY_LINE, type Line, line, type Span, type Style, span, wrapSpans, wrapToLines } from '../screen/line.ts';
import { splitAtWidth } from '../screen/text-width.ts';
import { renderEntrySummary, renderEntryText, shouldShowAsText } from './describe-entry.ts';
import { highlightMatches } from './highlight.ts';
import type { EntryEffect } from './history-loader.ts';
import { renderEntryEffect } from './history-view.ts';
import type { DetailFormat, InspectorState } from './inspector-state.ts';
import { findRow, isSameRow, renderDamage } from './list-view.ts';
import type { InspectorData } from './screen-content.ts';

export interface DetailPane {
  readonly title: string;
  readonly lines: readonly Line[];
  /** The total number of lines, including those that are scrolled out of view. */
  readonly lineCount: number;
  readonly format: DetailFormat;
}

export interface PaneSize {
  readonly rows: number;
  readonly columns: number;
}

/** Renders the pane for the selected row. `bytes` and `entryEffect` are undefined until the row has been read. */
export function renderDetailPane(
  state: InspectorState,
  log: RowLookup,
  { bytes, entryEffect }: Pick<InspectorData, 'bytes' | 'entryEffect'>,
  { rows, columns }: PaneSize,
): DetailPane {
  const blankPane = { lines: createBlankLines(rows), lineCount: 0, format: 'hex' } as const;
  if (log.rowCount === 0) return { title: 'nothing here', ...blankPane };
  const row = log.getRow(Math.min(state.cursor, log.rowCount - 1));
  const title = formatTitle(row, state.indexName);
  if (bytes === undefined || !isSameRow(bytes.row, row)) return { title, ...blankPane };
  const { headerLines, body, format } =
    row.type === 'damage'
      ? buildDamageDetail(row, bytes, describeNeighbours(log, state), columns)
      : buildEntryDetail(row, bytes, entryEffect, state, columns);
  const lineCount = headerLines.length + body.lineCount;
  const firstLine = Math.min(state.detailTop, Math.max(0, lineCount - rows));
  const shownHeader = headerLines.slice(firstLine, firstLine + rows);
  const firstBodyLine = Math.max(0, firstLine - headerLines.length);
  const shownBody = body.renderRange(firstBodyLine, firstBodyLine + rows - shownHeader.length);
  const lines = [...shownHeader, ...shownBody];
  return { title, lines: [...lines, ...createBlankLines(rows - lines.length)], lineCount, format };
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

function decodeEntryContent(rowBytes: RowBytes<IndexedEntry>, areSecretsMasked: boolean) {
  const unmaskedEntry = decodeRowEntry(rowBytes);
  if (unmaskedEntry === undefined) return undefined;
  const entry = new SecretMasker(areSecretsMasked).maskEntry(unmaskedEntry, rowBytes.row.segment);
  const payload = decodeEntryPayload(entry);
  const summary = renderEntrySummary(payload, findEntryCaller(entry));
  const format: DetailFormat = shouldShowAsText(payload) ? 'text' : 'hex';
  return { unmaskedEntry, entry, summary, format, text: renderEntryText(payload) };
}

function buildEntryDetail(
  row: IndexedEntry,
  rowBytes: RowBytes,
  entryEffect: EntryEffect | undefined,
  { chosenFormat, areSecretsMasked, pattern, indexName }: InspectorState,
  columns: number,
): DetailContent {
  const { bytes } = rowBytes;
  const content = entryContents.get(rowBytes) ?? decodeEntryContent({ ...rowBytes, row }, areSecretsMasked);
  entryContents.set(rowBytes, content);
  if (content === undefined) {
    const headerLines = [line('This entry was replaced: a new leader has overwritten the end of the log.', 'note')];
    return { headerLines, body: createHexBody(bytes, row.offset, columns, 'bytes'), format: 'hex' };
  }
  const { unmaskedEntry, entry } = content;
  const isNative = entry.foreign === undefined;
  const recordFields = isNative ? renderFrameFields(row, entry, columns) : renderForeignFields(row, entry, columns);
  const maskedNote = entry === unmaskedEntry ? [] : wrapToLines(SECRETS_MASKED_NOTE, columns, 'note');
  const effectLines = renderEntryEffect(entryEffect, columns, indexName);
  const payloadSummary = highlightMatches(content.summary, pattern);
  const effectSummary = highlightMatches(effectLines.summaryLines, pattern);
  const valueDiff = highlightMatches(effectLines.diffLines, pattern);
  const format = chosenFormat ?? content.format;
  if (format === 'text') {
    // The text is what the user came to read, so the metadata goes below it.
    const text = content.text.flatMap((each) => splitAtWidth(each, columns));
    const footer = [...maskedNote, ...payloadSummary, ...recordFields];
    return { headerLines: [...effectSummary, ...valueDiff], body: createTextBody(text, footer, pattern), format };
  }
  const maskedBytes = replaceCommand(bytes, unmaskedEntry, entry);
  return {
    headerLines: [...effectSummary, ...recordFields, ...maskedNote, ...payloadSummary, ...valueDiff],
    body: createHexBody(maskedBytes, row.offset, columns, isNative ? 'frame' : 'bytes'),
    format,
  };
}

function buildDamageDetail(
  row: IndexedDamage,
  { bytes }: RowBytes,
  neighbours: readonly string[],
  columns: number,
): DetailContent {
  const { text: description, style } = renderDamage(row);
  const descriptionLines = wrapToLines(description, columns, style);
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
  const overwritten = line('overwritten: a later entry of this log has replaced it', 'note');
  return [...wrapSpans(pieces, columns), ...(row.isOverwritten === true ? [overwritten] : [])];
}

function createTextBody(text: readonly string[], footer: readonly Line[], pattern: string | undefined): LazyLines {
  const renderRange = (from: number, to: number) => [
    ...highlightMatches(
      text.slice(from, to).map((each) => line(each)),
      pattern,
    ),
    ...footer.slice(Math.max(0, from - text.length), Math.max(0, to - text.length)),
  ];
  return { lineCount: text.length + footer.length, renderRange };
}

function formatPosition({ index, term }: IndexedEntry, indexName: IndexName): string {
  return indexName === 'index' ? `index ${index}, term ${term}` : `${indexName} ${index}`;
}

function formatTitle(row: IndexedRow, indexName: IndexName): string {
  const fileLocation = `offset ${row.offset} of ${row.segment.name}`;
  if (row.type === 'entry') return `${formatPosition(row, indexName)}, ${fileLocation}`;
  return `${isPreallocated(row) ? 'zeros' : 'damage'} at ${fileLocation}`;
}

function createBlankLines(count: number): readonly Line[] {
  return Array.from({ length: Math.max(0, count) }, () => EMPTY_LINE);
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
