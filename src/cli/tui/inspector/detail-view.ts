import type {
  IndexedDamage,
  IndexedEntry,
  IndexedRow,
  RowLookup,
} from '../../../inspect/browse/log-index.ts';
import {
  decodeRowEntry,
  type RowBytes,
  type RowEntry,
  replaceCommand,
} from '../../../inspect/browse/row-content.ts';
import { decodeEntryPayload, findEntryCaller } from '../../../inspect/entry/payload.ts';
import { SecretMasker } from '../../../inspect/entry/secrets.ts';
import { pluralize } from '../../../lib/text/counted.ts';
import { isPreallocated } from '../../../logfmt/damage.ts';
import { FRAME_FIELDS } from '../../../logfmt/frame.ts';
import { EMPTY_LINE, type Line, line, type Span, type Style, span, wrapPieces } from '../screen/line.ts';
import { wrapText, wrapWords } from '../screen/width.ts';
import { describeEntry, hasJson, textLines } from './describe-entry.ts';
import { highlighted } from './highlight.ts';
import type { Form, InspectorState } from './inspector-state.ts';
import { damageSpan, hex, isSameRow } from './list-view.ts';
import type { InspectorData } from './screen-content.ts';
import { storyLines } from './story-view.ts';

/** The detail of the selected row. */
export interface Detail {
  readonly title: string;
  /** The visible lines. */
  readonly lines: readonly Line[];
  /** The number of all lines. */
  readonly lineCount: number;
  readonly form: Form;
}

export interface PaneSize {
  readonly rows: number;
  readonly columns: number;
}

/** The detail of the selected row. `bytes` is undefined until the row has been read, and so is `story`. */
export function detailOf(
  state: InspectorState,
  log: RowLookup,
  { bytes, story }: Pick<InspectorData, 'bytes' | 'story'>,
  { rows, columns }: PaneSize,
): Detail {
  if (log.rowCount === 0) return { title: 'nothing here', ...NOTHING, lines: blank(rows) };
  const row = log.getRow(Math.min(state.cursor, log.rowCount - 1));
  const title = titleOf(row);
  if (bytes === undefined || !isSameRow(bytes.row, row)) return { title, ...NOTHING, lines: blank(rows) };
  const {
    head,
    body,
    form = 'hex',
  } = row.type === 'damage'
    ? ofDamage(row, bytes, { cursor: state.cursor, log, columns })
    : ofEntry(row, bytes, { ...state, story, columns });
  const lineCount = head.length + body.lineCount;
  const from = Math.min(state.detailTop, Math.max(0, lineCount - rows));
  const shownHead = head.slice(from, from + rows);
  const bodyFrom = Math.max(0, from - head.length);
  const shownBody = body.lines(bodyFrom, bodyFrom + rows - shownHead.length);
  const lines = [...shownHead, ...shownBody];
  return { title, lines: [...lines, ...blank(rows - lines.length)], lineCount, form };
}

const NOTHING = { lineCount: 0, form: 'hex' } as const;

/** A heading, and the bytes or the text below it. Lines are only made for the visible part. */
interface Parts {
  readonly head: readonly Line[];
  readonly body: Body;
  readonly form?: Form;
}

interface Body {
  readonly lineCount: number;
  readonly lines: (from: number, to: number) => readonly Line[];
}

const MASKED = 'Secrets are masked, so later bytes have other offsets in the file. --secrets shows them.';

function ofEntry(
  row: IndexedEntry,
  { bytes, earlier = [] }: RowBytes,
  {
    form: wanted,
    areSecretsMasked,
    pattern,
    story,
    columns,
  }: Pick<InspectorState, 'form' | 'areSecretsMasked' | 'pattern'> &
    Pick<InspectorData, 'story'> &
    Pick<PaneSize, 'columns'>,
): Parts {
  const found = decodeRowEntry({ row, bytes, earlier });
  if (found === undefined) {
    const head = [line('This entry was replaced: a new leader has overwritten the end of the log.', 'note')];
    return { head, body: hexBody(bytes, row.offset, columns, 'bytes') };
  }
  const entry = new SecretMasker(areSecretsMasked).maskEntry(found, row.segment);
  const payload = decodeEntryPayload(entry);
  const isOwn = entry.foreign === undefined;
  const fields = isOwn ? fieldLines(row, entry, columns) : foreignLines(row, entry, columns);
  const masked = entry === found ? [] : wrapWords(MASKED, columns).map((text) => line(text, 'note'));
  const told = storyLines(story, columns);
  const described = highlighted(describeEntry(payload, findEntryCaller(entry)), pattern);
  const effect = highlighted(told.head, pattern);
  const difference = highlighted(told.difference, pattern);
  const form = wanted ?? (hasJson(payload) ? 'text' : 'hex');
  if (form === 'text') {
    // People read the text, so the rest comes after it.
    const text = textLines(payload).flatMap((each) => wrapText(each, columns));
    const rest = [...masked, ...described, ...fields];
    return { head: [...effect, ...difference], body: textBody(text, rest, pattern), form };
  }
  const shown = replaceCommand(bytes, found, entry);
  return {
    head: [...effect, ...fields, ...masked, ...described, ...difference],
    body: hexBody(shown, row.offset, columns, isOwn ? 'frame' : 'bytes'),
    form,
  };
}

function ofDamage(
  row: IndexedDamage,
  { bytes }: RowBytes,
  {
    cursor,
    log,
    columns,
  }: Pick<InspectorState, 'cursor'> & Pick<PaneSize, 'columns'> & { readonly log: RowLookup },
): Parts {
  const around = [neighbour('before', log, cursor - 1), neighbour('after', log, cursor + 1)];
  const { text: words, style } = damageSpan(row);
  const wordLines = wrapWords(words, columns).map((text) => line(text, style));
  const shown = bytes.length < row.length ? `, of which the first ${bytes.length} are shown` : '';
  const range = `bytes ${row.offset}..${row.offset + row.length}${shown}`;
  return {
    head: [...wordLines, ...wrapPieces([span(range), ...around.map((text) => span(text))], columns)],
    body: hexBody(bytes, row.offset, columns, 'bytes'),
  };
}

function neighbour(where: 'before' | 'after', log: RowLookup, number: number): string {
  const row = number >= 0 && number < log.rowCount ? log.getRow(number) : undefined;
  if (row === undefined) return `${where} it: nothing`;
  return row.type === 'entry'
    ? `${where} it: index ${row.index}, term ${row.term}`
    : `${where} it: ${row.kind}`;
}

/** The fields of a frame, with their offsets in the file. */
function fieldLines(row: IndexedEntry, entry: RowEntry, columns: number): readonly Line[] {
  const range = (from: number, to: number) => `${row.offset + from}..${row.offset + to}`;
  const { crc, term, index, size, command } = FRAME_FIELDS;
  const pieces = [
    span(`CRC ${range(crc, term)} ${hex(entry.crc ?? 0)} ok`, 'crc'),
    span(`TERM ${range(term, index)} ${row.term}`, 'term'),
    span(`INDEX ${range(index, size)} ${row.index}`, 'index'),
    span(`SIZE ${range(size, command)} ${entry.size}`, 'size'),
    span(`COMMAND ${range(command, command + entry.size)}`),
  ];
  return wrapPieces(pieces, columns);
}

/** An entry of another system. */
function foreignLines(row: IndexedEntry, { size, crc, foreign }: RowEntry, columns: number): readonly Line[] {
  const end = row.offset + (foreign?.recordBytes ?? 0);
  const pieces = [
    span(`record ${row.offset}..${end}`),
    ...(crc === undefined ? [] : [span(`checksum ${hex(crc)} ok`, 'crc')]),
    span(`data ${pluralize(size, 'byte')}`, 'size'),
  ];
  const overwritten = line('overwritten: a later entry of this log has replaced it', 'note');
  return [...wrapPieces(pieces, columns), ...(row.isOverwritten === true ? [overwritten] : [])];
}

function hexBody(bytes: Uint8Array, offset: number, columns: number, what: 'frame' | 'bytes'): Body {
  const options = { offset, columns, isFrame: what === 'frame' };
  return {
    lineCount: hexLineCount(bytes, options),
    lines: (from, to) => hexLines(bytes, options, { from, to }),
  };
}

/** A text, and lines below it. */
function textBody(text: readonly string[], rest: readonly Line[], pattern: string | undefined): Body {
  const lines = (from: number, to: number) => [
    ...highlighted(
      text.slice(from, to).map((each) => line(each)),
      pattern,
    ),
    ...rest.slice(Math.max(0, from - text.length), Math.max(0, to - text.length)),
  ];
  return { lineCount: text.length + rest.length, lines };
}

function titleOf(row: IndexedRow): string {
  const where = `offset ${row.offset} of ${row.segment.name}`;
  if (row.type === 'entry') return `index ${row.index}, term ${row.term}, ${where}`;
  return `${isPreallocated(row) ? 'zeros' : 'damage'} at ${where}`;
}

function blank(count: number): readonly Line[] {
  return Array.from({ length: Math.max(0, count) }, () => EMPTY_LINE);
}

/** The first length that fits is used. */
const BYTES_PER_LINE = [32, 16, 8, 4] as const;

/** The styles of the fields of a frame, by offset. */
const FIELD_STYLES: readonly (readonly [from: number, style: Style])[] = [
  [FRAME_FIELDS.command, 'plain'],
  [FRAME_FIELDS.size, 'size'],
  [FRAME_FIELDS.index, 'index'],
  [FRAME_FIELDS.term, 'term'],
  [FRAME_FIELDS.crc, 'crc'],
];

export interface HexOptions {
  /** The offset of the first byte in the file. */
  readonly offset: number;
  readonly columns: number;
  /** Show the fields of the frame in different colours. */
  readonly isFrame: boolean;
}

function hexLineCount(bytes: Uint8Array, options: HexOptions): number {
  return Math.ceil(bytes.length / bytesPerLine(options));
}

/** A hex dump with offsets and text: the lines from `from` to before `to`. */
function hexLines(
  bytes: Uint8Array,
  options: HexOptions,
  { from, to }: { readonly from: number; readonly to: number },
): readonly Line[] {
  const perLine = bytesPerLine(options);
  const lines: Line[] = [];
  for (let number = from; number < to && number * perLine < bytes.length; number++) {
    const at = number * perLine;
    lines.push(hexLine(bytes.subarray(at, at + perLine), { at, perLine, options }));
  }
  return lines;
}

function hexLine(
  bytes: Uint8Array,
  { at, perLine, options }: { readonly at: number; readonly perLine: number; readonly options: HexOptions },
): Line {
  const digits: Span[] = [];
  const texts: Span[] = [];
  bytes.forEach((byte, i) => {
    const style = options.isFrame ? fieldStyle(at + i) : 'plain';
    const gap = i === perLine / 2 - 1 ? '  ' : ' ';
    append(digits, hex(byte, 2) + gap, style);
    append(texts, byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '.', style);
  });
  const missing = perLine - bytes.length;
  const filler = ' '.repeat(3 * missing + (bytes.length < perLine / 2 ? 1 : 0));
  return [span(`${hex(options.offset + at)}  `, 'dim'), ...digits, span(`${filler} `), ...texts];
}

/** Joins neighbours of the same style, because fewer spans draw faster. */
function append(spans: Span[], text: string, style: Style): void {
  const last = spans.at(-1);
  if (last?.style === style) spans[spans.length - 1] = span(last.text + text, style);
  else spans.push(span(text, style));
}

function fieldStyle(at: number): Style {
  return FIELD_STYLES.find(([from]) => at >= from)?.[1] ?? 'plain';
}

/** The offset and its gap take 10 columns, each byte 4, and two other gaps 2. */
function bytesPerLine({ columns }: HexOptions): number {
  return BYTES_PER_LINE.find((count) => 10 + 4 * count + 2 <= columns) ?? 4;
}
