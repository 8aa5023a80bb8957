// Renders the inspector's detail pane: the fields of the selected row, and its content as text or as a hex dump. A
// frame is one checksummed record of this program's native log. A foreign log is one of etcd, Consul, Nomad or Vault.

import type { MemberHistory } from '../../../inspect/log/entry/members.ts';
import { formatTextPreview, renderValueLines } from '../../../inspect/log/entry/preview.ts';
import { SecretMasker } from '../../../inspect/log/entry/secrets.ts';
import {
  decodeRowEntry,
  type RowBytes,
  type RowEntry,
  replaceCommand,
} from '../../../inspect/log/index/row-content.ts';
import type { IndexedDamage, IndexedEntry, IndexedRow, RowLookup } from '../../../inspect/log/index/row-index.ts';
import { isPastCommitIndex } from '../../../inspect/log/known-commit.ts';
import type { IndexName } from '../../../inspect/log/locate.ts';
import { pluralize } from '../../../lib/text/pluralize.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { describeFlippedBit, getFrameField } from '../../../logfmt/damaged-frame.ts';
import { decodeFrameHeader, FRAME_FIELD_OFFSETS, FRAME_HEADER_BYTES, type FrameHeader } from '../../../logfmt/frame.ts';
import {
  EMPTY_LINE,
  type Line,
  line,
  PANEL_FRAME,
  type Span,
  type Style,
  span,
  type TerminalSize,
  wrapSpans,
  wrapToLines,
} from '../screen/line.ts';
import { splitAtWidth, wrapShellCommand } from '../screen/text-width.ts';
import { describeEntry, renderChangeTime, renderField, wrapAndTruncate, wrapField } from './describe-entry.ts';
import { highlightMatches } from './highlight.ts';
import { renderEntryEffect } from './history-view.ts';
import type { DetailFormat, InspectorState } from './inspector-state.ts';
import { getDamageStyle, isSameRow, PAST_COMMIT_TEXT } from './list-view.ts';
import type { InspectorData } from './screen-content.ts';

export interface DetailPane {
  readonly title: string;
  /** The place of the row in its file, if `lines` has a hex dump. */
  readonly location?: string;
  readonly lines: readonly Line[];
  /** The total number of lines, including those that are scrolled out of view. */
  readonly lineCount: number;
  readonly format: DetailFormat;
  /** The hex dump, if it has a panel of its own in the rows that `lines` leaves free. */
  readonly dump?: { readonly lines: readonly Line[]; readonly legend: Line; readonly location: string };
}

/** Most entries fit in this many rows, so the panel below them stays in place while the cursor moves. */
export const DETAIL_ROWS_MIN = 12;
const DAMAGE_PLACE_ROWS_MIN = 10;

const FRAME_LEGEND: Line = [span('CRC ', 'crc'), span('TERM ', 'term'), span('INDEX ', 'index'), span('SIZE', 'size')];

/** Renders the pane for the selected row. `bytes` and `entryEffect` are undefined until the row has been read. */
export function renderDetailPane(
  state: InspectorState,
  log: RowLookup,
  {
    bytes,
    entryEffect,
    keyView,
    name = 'LOG',
  }: Pick<InspectorData, 'bytes' | 'entryEffect' | 'keyView'> & { readonly name?: string },
  { rows, columns, canSplit = false }: TerminalSize & { readonly canSplit?: boolean },
): DetailPane {
  const blankPane = { lines: [], lineCount: 0, format: state.screenMetrics.detailFormat };
  if (log.rowCount === 0) return { title: 'No entry', ...blankPane };
  const row = log.getRow(Math.min(state.cursor, log.rowCount - 1));
  const position = formatTitle(row, state.indexName);
  if (bytes === undefined || !isSameRow(bytes.row, row)) return { title: position, ...blankPane };
  const { headerLines, format, body, isFrame, caller } =
    row.type === 'damage'
      ? buildDamageDetail(row, bytes, { name, log }, { rows, columns })
      : buildEntryDetail(row, bytes, { entryEffect, log, keyView }, state, columns);
  // A long diff pushes the fields out of the pane, but not the title.
  const title = caller === undefined ? position : `${position}, by ${formatTextPreview(caller)}`;
  const length = row.type === 'damage' && bytes.bytes.length < row.length ? `first ${bytes.bytes.length} bytes, ` : '';
  const location = `${length}offset ${row.offset} of ${row.segment.name}`;
  const upperRows = Math.max(DETAIL_ROWS_MIN, headerLines.length);
  // A dump in its own panel does not scroll, so all of it must fit.
  if (canSplit && format === 'hex' && body.lineCount > 0 && body.lineCount <= rows - upperRows - PANEL_FRAME.rows) {
    const dump = { lines: body.renderRange(0, body.lineCount), legend: isFrame ? FRAME_LEGEND : [], location };
    return { title, lines: headerLines, lineCount: headerLines.length, format, dump };
  }
  const lineCount = headerLines.length + body.lineCount;
  const firstLine = Math.max(0, Math.min(state.detailTop, lineCount - rows));
  const shownHeader = headerLines.slice(firstLine, firstLine + rows);
  const firstBodyLine = Math.max(0, firstLine - headerLines.length);
  const lines = [...shownHeader, ...body.renderRange(firstBodyLine, firstBodyLine + rows - shownHeader.length)];
  return { title, location: format === 'hex' ? location : '', lines, lineCount, format };
}

/** The content of the pane: header lines, then text or a hex dump. */
interface DetailContent {
  readonly headerLines: readonly Line[];
  readonly format: DetailFormat;
  readonly body: LazyLines;
  /** Whether the dump starts with the header of a frame, whose fields are coloured. */
  readonly isFrame?: boolean;
  readonly caller?: string | undefined;
}

/** Lines that are rendered only when they become visible. */
interface LazyLines {
  readonly lineCount: number;
  readonly renderRange: (from: number, to: number) => readonly Line[];
}

/** kubectl repeats the whole object in this annotation. Wrapped, it would push the rest out of a small pane. */
const LAST_APPLIED_PATTERN = /^ +(?:kubectl\.kubernetes\.io\/last-applied-configuration:|\{"apiVersion":)/;

const SECRETS_MASKED_NOTE = 'Secrets are masked, so later offsets differ from the file. --secrets shows them.';

type DetailData = Pick<InspectorData, 'entryEffect' | 'log' | 'keyView'>;

/** The selected entry is cached, because a large one is slow to decode and each keystroke redraws the pane. */
const entryContents = new WeakMap<RowBytes, ReturnType<typeof decodeEntryContent>>();

function decodeEntryContent(rowBytes: RowBytes<IndexedEntry>, areSecretsMasked: boolean, { log, keyView }: DetailData) {
  const unmaskedEntry = decodeRowEntry(rowBytes);
  if (unmaskedEntry === undefined) return undefined;
  const entry = new SecretMasker(areSecretsMasked).maskEntry(unmaskedEntry, rowBytes.row.segment);
  return { unmaskedEntry, entry, ...describeEntry(rowBytes.row.index, entry, log.members, keyView) };
}

function buildEntryDetail(
  row: IndexedEntry,
  rowBytes: RowBytes,
  data: DetailData,
  { chosenFormat, areSecretsMasked, pattern, indexName, pane }: InspectorState,
  columns: number,
): DetailContent {
  const { bytes } = rowBytes;
  const { entryEffect, log } = data;
  const content = entryContents.get(rowBytes) ?? decodeEntryContent({ ...rowBytes, row }, areSecretsMasked, data);
  entryContents.set(rowBytes, content);
  if (content === undefined) {
    const headerLines = [line('This entry cannot be read: its bytes have changed on disk.', 'note')];
    return { headerLines, format: 'hex', body: createHexBody(bytes, row.offset, columns, false) };
  }
  const { unmaskedEntry, entry, caller } = content;
  const format = chosenFormat ?? (content.isBinary ? 'hex' : 'text');
  // The headline is cut short only if the lines below it show the rest.
  const linesMax = format === 'hex' ? 1 : content.text.length > 0 ? 2 : Number.POSITIVE_INFINITY;
  const headline = wrapAndTruncate(content.headline, columns, linesMax).map((text) => line(text, 'bold'));
  if (row.isOverwritten === true) headline.push(line('A later entry has overwritten this one.', 'note'));
  else if (isPastCommitIndex(row, log.commitIndex)) headline.push(line(PAST_COMMIT_TEXT, 'note'));
  const isMasked = entry !== unmaskedEntry;
  if (format === 'text') {
    const maskedNote = isMasked ? wrapToLines('Secrets are masked. --secrets shows them.', columns, 'note') : [];
    const { deletedValue, undeleteCommand } = entryEffect ?? {};
    const commandLines = undeleteCommand === undefined ? [] : wrapShellCommand(undeleteCommand, columns);
    const advice = commandLines.flatMap((each) => splitAtWidth(each, columns)).map((each) => line(each, 'kind'));
    const change = log.changeTimes.find(row);
    const changeTime = change === undefined ? [] : renderChangeTime(change, columns);
    const effect = renderEntryEffect(entryEffect, columns, indexName);
    const fields = [...advice, ...effect, ...changeTime, ...content.fields, ...maskedNote];
    const text = (deletedValue === undefined ? content.text : renderValueLines(deletedValue)).flatMap((each) =>
      pane === 'split' && LAST_APPLIED_PATTERN.test(each) ? each : splitAtWidth(each, columns),
    );
    const headerLines = highlightMatches([...headline, ...fields, ...(text.length === 0 ? [] : [EMPTY_LINE])], pattern);
    return { headerLines, format, body: createTextBody(text, pattern), caller };
  }
  const isFrame = entry.foreign === undefined;
  const body = createHexBody(replaceCommand(bytes, unmaskedEntry, entry), row.offset, columns, isFrame);
  const maskedNote = isMasked ? wrapToLines(SECRETS_MASKED_NOTE, columns, 'note') : [];
  const recordFields = isFrame ? renderFrameFields(row, entry, columns) : renderForeignFields(row, entry, columns);
  const headerLines = [...highlightMatches(headline, pattern), ...recordFields, ...maskedNote, ...content.rawFields];
  return { headerLines, format, body, isFrame, caller };
}

function buildDamageDetail(
  row: IndexedDamage,
  { bytes }: RowBytes,
  { name, log }: { readonly name: string; readonly log: RowLookup },
  size: TerminalSize,
): DetailContent {
  const { rows, columns } = size;
  const command = wrapShellCommand(suggest('log verify', [name]), columns);
  const flippedBit = row.frame?.flippedBit;
  const cause = flippedBit ? ` ${describeFlippedBit(flippedBit)}.` : '';
  const headline = wrapToLines(`${row.detail.charAt(0).toUpperCase()}${row.detail.slice(1)}.${cause}`, columns, 'bold');
  const effect = wrapField('effect', describeDamageEffect(row), columns, getDamageStyle(row));
  const advice = command.map((text) => line(text, 'kind'));
  const place = [renderField('offset', `${row.offset}`), renderField('size', pluralize(row.length, 'byte'))];
  // A low pane needs its rows for the dump.
  const fields = rows < DAMAGE_PLACE_ROWS_MIN ? effect : [...effect, ...place, EMPTY_LINE];
  const header = findDamagedHeader(row, bytes);
  const isFrame = header !== undefined;
  const body = createHexBody(bytes, row.offset, columns, isFrame, flippedBit?.offset);
  const frameLines = isFrame ? renderDamagedFrame(row, header, bytes, log.members, columns) : [];
  const rest = [...frameLines, ...fields, ...advice];
  // Repeat the marked line of the dump if it would be out of view.
  const markedLine = Math.floor(((flippedBit?.offset ?? 0) - row.offset) / chooseBytesPerLine(columns));
  const isHidden = flippedBit && headline.length + rest.length + markedLine >= rows;
  const headerLines = [
    ...headline,

    ...(isHidden ? body.renderRange(markedLine, markedLine + 1) : []),
    ...rest,
  ];
  return { headerLines, format: 'hex', body, isFrame };
}

/** Another system's damaged entry is never decoded, because its secrets could not be masked. */
function findDamagedHeader({ segment, kind, frame }: IndexedDamage, bytes: Uint8Array): FrameHeader | undefined {
  const isFrame = frame?.flippedBit || kind === 'torn-tail' || kind === 'checksum-mismatch' || kind === 'oversized';
  return segment.format === undefined && isFrame ? decodeFrameHeader(bytes) : undefined;
}

function renderDamagedFrame(
  { frame }: IndexedDamage,
  header: FrameHeader,
  bytes: Uint8Array,
  members: MemberHistory,
  columns: number,
): readonly Line[] {
  const computed = frame ? `computed ${formatPaddedHex(frame.computedCrc)}` : 'not computable';
  const pieces = [
    span(`CRC stored ${formatPaddedHex(header.crc)}`, 'crc'),
    span(computed, 'crc'),
    span(`TERM ${header.term}`, 'term'),
    span(`INDEX ${header.index}`, 'index'),
    span(`SIZE ${header.size}`, 'size'),
  ];
  const command = bytes.subarray(FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + (frame?.size ?? header.size));
  const text = command.length === 0 ? 'nothing' : describeEntry(header.index, { command }, members).headline;
  return [
    ...wrapSpans(pieces, columns),
    ...wrapAndTruncate(`COMMAND, unverified: ${text}`, columns, 1).map((each) => line(each)),
  ];
}

function describeDamageEffect({ fatal, isSuspect, segment }: IndexedDamage): string {
  // Whether another system can start also depends on its other files, which only `raft log verify` reads.
  if (segment.format !== undefined) return fatal ? 'Fatal.' : 'Not fatal.';
  if (isSuspect) return `${fatal ? 'Fatal. ' : ''}This suspect tail may hold an acknowledged entry.`;
  return fatal ? 'Fatal. A node cannot start from this log.' : 'Not fatal. A node truncates the log here at startup.';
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

function formatTitle(row: IndexedRow, indexName: IndexName): string {
  if (row.type === 'damage') return `Damage: ${row.kind}`;
  return indexName === 'index' ? `Entry ${row.index}, term ${row.term}` : `Revision ${row.index}`;
}

const BYTES_PER_LINE_CHOICES = [32, 16, 8, 4] as const;

/** Chooses the widest dump that fits. A line takes 10 columns for the offset, 4 per byte, and 2 for gaps. */
function chooseBytesPerLine(columns: number): number {
  return BYTES_PER_LINE_CHOICES.find((count) => 10 + 4 * count + 2 <= columns) ?? 4;
}

/** Creates a hex dump with ASCII text, of bytes that start at `fileOffset`. The header of a frame is coloured. */
function createHexBody(
  bytes: Uint8Array,
  fileOffset: number,
  columns: number,
  isFrame: boolean,
  markedOffset?: number,
): LazyLines {
  const bytesPerLine = chooseBytesPerLine(columns);
  const lineCount = Math.ceil(bytes.length / bytesPerLine);
  const renderLine = (lineNumber: number): Line => {
    const start = lineNumber * bytesPerLine;
    const lineBytes = bytes.subarray(start, start + bytesPerLine);
    const hexSpans: Span[] = [];
    const asciiSpans: Span[] = [];
    lineBytes.forEach((byte, i) => {
      const isMarked = fileOffset + start + i === markedOffset;
      const style = isMarked ? 'alarm' : isFrame ? getFieldStyle(start + i) : 'plain';
      // The mark must also show without colours.
      const gap = (isMarked ? '<' : ' ').padEnd(i === bytesPerLine / 2 - 1 ? 2 : 1);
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
  const field = getFrameField(frameOffset);
  return field === 'command' ? 'plain' : field;
}

function formatPaddedHex(value: number, digits = 8): string {
  return value.toString(16).padStart(digits, '0');
}
