import type {
  IndexedDamage,
  IndexedEntry,
  IndexedRow,
  RowExtent,
  RowLookup,
} from '../../../inspect/browse/log-index.ts';
import type { RowContent } from '../../../inspect/browse/row-content.ts';
import { FRAME_COMMAND_BYTES_MAX } from '../../../lib/limits.ts';
import { formatLocalClock } from '../../../lib/sys/time-text.ts';
import { pluralize } from '../../../lib/text/counted.ts';
import { isPreallocated } from '../../../logfmt/damage.ts';
import {
  EMPTY_LINE,
  type Line,
  type Span,
  type Style,
  selected,
  span,
  withoutStart,
} from '../screen/line.ts';
import { highlighted } from './highlight.ts';
import type { InspectorState } from './inspector-state.ts';

interface Column {
  readonly title: string;
  readonly widthMin: number;
  readonly align: 'left' | 'right';
  readonly style: Style;
  readonly text: (row: IndexedRow, content: RowContent | undefined) => string;
  /** The longest text in a log of this extent. With it, the columns do not move when the list scrolls. */
  readonly longest?: (extent: RowExtent) => string;
}

const OFFSET: Column = {
  title: 'offset',
  widthMin: 8,
  align: 'right',
  style: 'dim',
  text: (row) => String(row.offset),
  longest: ({ offset }) => String(offset),
};
const INDEX: Column = {
  title: 'index',
  widthMin: 6,
  align: 'right',
  style: 'index',
  text: (row) => (row.type === 'entry' ? String(row.index) : ''),
  longest: ({ index }) => String(index),
};
const TERM: Column = {
  title: 'term',
  widthMin: 4,
  align: 'right',
  style: 'term',
  text: (row) => (row.type === 'entry' ? String(row.term) : ''),
  longest: ({ term }) => String(term),
};
const KIND: Column = {
  title: 'kind',
  widthMin: 'session'.length,
  align: 'left',
  style: 'kind',
  text: (_, content) => (content?.type === 'entry' ? content.kind.replace('configuration', 'config') : ''),
};
const TIME: Column = {
  title: 'time',
  widthMin: '14:05:00'.length,
  align: 'left',
  style: 'dim',
  text: (_, content) =>
    content?.type === 'entry' && content.timeMs !== undefined ? formatLocalClock(content.timeMs) : '',
};
const SIZE: Column = {
  title: 'size',
  widthMin: 6,
  align: 'right',
  style: 'plain',
  text: (_, content) => (content?.type === 'entry' ? String(content.size) : ''),
  // A command is not longer than its segment or the limit.
  longest: ({ offset }) => String(Math.min(offset, FRAME_COMMAND_BYTES_MAX)),
};
/** The columns that fit. The command takes the remaining width: from 120 columns on, more than half. */
function columnsFor({ size, drawn }: Pick<InspectorState, 'size' | 'drawn'>): readonly Column[] {
  // The detail has the offset and the checksum, which is valid for every entry: the others count as damage.
  const time = drawn.hasTimes ? [TIME] : [];
  if (size.columns >= 120) return [OFFSET, INDEX, TERM, ...time, KIND, SIZE];
  if (size.columns >= 100) return [INDEX, TERM, ...time, KIND, SIZE];
  if (size.columns >= 60) return [INDEX, TERM, ...time, KIND];
  return [INDEX, TERM, KIND];
}

const GAP = '  ';
/** The marker of the selected row, which is visible without colours too. */
const MARKER_COLUMNS = 1;

/** The heading and the rows, without the side bar. */
export function listLines(
  state: InspectorState,
  log: RowLookup,
  contents: readonly RowContent[],
  rows: number,
): readonly Line[] {
  const count = Math.max(0, Math.min(rows, log.rowCount - state.top));
  const shown = Array.from({ length: count }, (_, i) => {
    const row = log.getRow(state.top + i);
    return { number: state.top + i, row, content: contents.find((read) => isSameRow(read.row, row)) };
  });
  const columns = columnsFor(state);
  const { extent } = log;
  const widths = columns.map((column) => {
    const texts = shown.map(({ row, content }) => (row.type === 'entry' ? column.text(row, content) : ''));
    const longest = column.longest?.(extent) ?? '';
    return Math.max(column.widthMin, column.title.length, ...[longest, ...texts].map(({ length }) => length));
  });
  const heading = columns.map((column, i) =>
    span(padded(column.title, column, widths[i] ?? 0) + GAP, 'heading'),
  );
  const previews = highlighted(
    shown.map(({ number, row, content }) => {
      const preview = row.type === 'entry' ? previewSpans(row, content) : [];
      const shifted = withoutStart(preview, state.listLeft);
      return number === state.cursor ? shifted.map(selected) : shifted;
    }),
    state.pattern,
  );
  const marks = new Set(state.marks.values());
  const lines = shown.map(({ number, row, content }, at): Line => {
    const isCursor = number === state.cursor;
    const marker = span(
      isCursor ? '>' : marks.has(log.toUnfilteredRow(number)) ? "'" : ' ',
      isCursor ? 'bold' : 'plain',
    );
    const cells =
      row.type === 'damage'
        ? damageCells(row, widths, columns)
        : columns.map((column, i) =>
            span(padded(column.text(row, content), column, widths[i] ?? 0) + GAP, column.style),
          );
    return [marker, ...(isCursor ? cells.map(selected) : cells), ...(previews[at] ?? [])];
  });
  const blank = Array.from({ length: rows - count }, () => EMPTY_LINE);
  return [
    [span(' '.repeat(MARKER_COLUMNS)), ...heading, span(commandTitle(state), 'heading')],
    ...lines,
    ...blank,
  ];
}

function commandTitle({ listLeft }: InspectorState): string {
  return listLeft === 0 ? 'command' : `command from column ${listLeft + 1} (←)`;
}

/** Describes damage on one line. Preallocated zeros are not a warning. */
export function damageSpan(damage: IndexedDamage): Span {
  const { kind, detail, length, fatal } = damage;
  const weight = fatal ? 'a node refuses to start with it' : 'a node can start with it';
  const words = `${kind}: ${detail} (${pluralize(length, 'byte')}; ${weight})`;
  return isPreallocated(damage) ? span(words, 'dim') : span(`!! ${words}`, fatal ? 'fatal' : 'note');
}

export function hex(value: number, digits = 8): string {
  return value.toString(16).padStart(digits, '0');
}

export function isSameRow(a: IndexedRow, b: IndexedRow): boolean {
  if (a.offset !== b.offset || a.segment.path !== b.segment.path || a.type !== b.type) return false;
  return a.type !== 'entry' || b.type !== 'entry' || (a.index === b.index && a.term === b.term);
}

function damageCells(
  row: IndexedDamage,
  widths: readonly number[],
  columns: readonly Column[],
): readonly Span[] {
  const offset = columns[0] === OFFSET ? padded(String(row.offset), OFFSET, widths[0] ?? 0) : '';
  return [span(offset + GAP, 'dim'), damageSpan(row)];
}

function previewSpans(row: IndexedEntry, content: RowContent | undefined): readonly Span[] {
  if (content === undefined) return [];
  if (content.type === 'changed') return [span('(this entry was replaced)', 'note')];
  return row.isOverwritten === true
    ? [span('overwritten: ', 'note'), span(content.preview, 'dim')]
    : [span(content.preview)];
}

function padded(text: string, { align }: Column, width: number): string {
  return align === 'right' ? text.padStart(width) : text.padEnd(width);
}
