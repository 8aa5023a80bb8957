// Renders the inspector's list: one row for each log entry or damaged region.

import { formatTextPreview } from '../../../inspect/log/entry/preview.ts';
import { ROW_PREVIEW_CHARACTERS_MAX, type RowContent } from '../../../inspect/log/index/row-content.ts';
import type {
  IndexedDamage,
  IndexedEntry,
  IndexedRow,
  RowExtent,
  RowLookup,
} from '../../../inspect/log/index/row-index.ts';
import { isPastCommitIndex } from '../../../inspect/log/known-commit.ts';
import type { EntryOrigins, EntryOutcome } from '../../../inspect/tools/history/key-history-loader.ts';
import { FRAME_COMMAND_BYTES_MAX } from '../../../lib/limits.ts';
import { formatLocalClock, formatUtcTime } from '../../../lib/sys/format-time.ts';
import { groupDigits } from '../../../lib/text/format.ts';
import { pluralizeNoun } from '../../../lib/text/pluralize.ts';
import { formatEntryTime } from '../../log/log-lines.ts';
import { dropLeadingColumns, fitLine, type Line, type Span, type Style, span } from '../screen/line.ts';
import { isBookmarked } from './bookmark.ts';
import { alignCommands, colourCommand } from './command-style.ts';
import { highlightMatches } from './highlight.ts';
import { computeInspectorLayout, type InspectorState } from './inspector-state.ts';
import { renderMinimap } from './log-map.ts';

interface Column {
  readonly title: string;
  readonly widthMin: number;
  readonly align: 'left' | 'right';
  readonly style: Style;
  readonly format: (row: IndexedRow, content: RowContent | undefined) => string;
  /**
   * Returns the column's widest text, so that columns do not shift while scrolling. `extent` holds the largest
   * offset, and the index and term of the last entry.
   */
  readonly formatWidest?: (extent: RowExtent) => string;
}

const OFFSET_COLUMN: Column = {
  title: 'offset',
  widthMin: 6,
  align: 'right',
  style: 'dim',
  format: (row) => String(row.offset),
  formatWidest: ({ offset }) => String(offset),
};
const INDEX_COLUMN: Column = {
  title: 'index',
  widthMin: 5,
  align: 'right',
  style: 'plain',
  format: (row) => (row.type === 'entry' ? String(row.index) : ''),
  formatWidest: ({ index }) => String(index),
};
const TERM_COLUMN: Column = {
  title: 'term',
  widthMin: 4,
  align: 'right',
  style: 'term',
  format: (row) => (row.type === 'entry' ? String(row.term) : ''),
  formatWidest: ({ term }) => String(term),
};
const TIME_COLUMN: Column = {
  title: 'time',
  widthMin: '14:05:00'.length,
  align: 'left',
  style: 'dim',
  format: (_, content) =>
    content?.type === 'entry' && content.timeMs !== undefined ? formatLocalClock(content.timeMs) : '',
};
const SIZE_COLUMN: Column = {
  title: 'size',
  widthMin: 6,
  align: 'right',
  style: 'dim',
  format: (_, content) => (content?.type === 'entry' ? String(content.size) : ''),
  // A command is no larger than its log file (estimated by the largest offset) or than the format allows.
  formatWidest: ({ offset }) => String(Math.min(offset, FRAME_COMMAND_BYTES_MAX)),
};

/** Creates the columns for the estimated time and for the author, whose width is a share of the list's. */
function createOriginColumns(origins: EntryOrigins, width: number): readonly [time: Column, author: Column] {
  const findOrigin = (row: IndexedRow) =>
    row.type === 'entry' && !row.isOverwritten ? origins.get(row.index) : undefined;
  const formatTime = (row: IndexedRow) => {
    const time = findOrigin(row)?.time;
    return time === undefined ? '' : formatEntryTime(formatUtcTime(time.timeMs), time.precision).replace(/[\d-]+ /, '');
  };
  return [
    { ...TIME_COLUMN, widthMin: '~14:05:00'.length, format: formatTime },
    createNameColumn('by', Math.floor(width * AUTHOR_COLUMN_FRACTION), (row) => findOrigin(row)?.program),
  ];
}

function createNameColumn(
  title: string,
  width: number,
  findName: (row: IndexedRow, content: RowContent | undefined) => string | undefined,
): Column {
  const format: Column['format'] = (row, content) => formatTextPreview(findName(row, content) ?? '', width);
  return { title, widthMin: width, align: 'left', style: 'plain', format };
}

/** Chooses the columns that fit the terminal. The command preview takes the remaining width. */
function chooseColumns(
  { chosenFormat, screenMetrics, indexName }: InspectorState,
  width: number,
  origins: EntryOrigins | undefined,
): readonly Column[] {
  const position = indexName === 'index' ? [INDEX_COLUMN, TERM_COLUMN] : [{ ...INDEX_COLUMN, title: indexName }];
  if (width < 56) return position;
  if (chosenFormat === 'hex') return [OFFSET_COLUMN, ...position, SIZE_COLUMN];
  if (origins !== undefined) {
    const [time, author] = createOriginColumns(origins, width);
    // The keys of Kubernetes are long, so the term gives way. A database does not show authors.
    return indexName === 'index' ? [INDEX_COLUMN, time, author] : [...position, time];
  }
  const columns = screenMetrics.hasTimestamps ? [...position, TIME_COLUMN] : position;
  if (screenMetrics.callerLengthMax === 0) return columns;
  const callerWidth = Math.min(screenMetrics.callerLengthMax, Math.floor(width * AUTHOR_COLUMN_FRACTION));
  return [
    ...columns,
    createNameColumn('caller', callerWidth, (_, content) => (content?.type === 'entry' ? content.caller : undefined)),
  ];
}

const COLUMN_GAP = '  ';

const AUTHOR_COLUMN_FRACTION = 0.16;

/** The largest share of a wide list that keys are padded to. */
const KEY_COLUMN_FRACTION = 0.32;

export const PAST_COMMIT_TEXT = 'not known to be committed';

/** Damage keeps its colour when it is selected. */
const DAMAGE_BADGES = { fatal: 'alarm', note: 'warning' } as const;

export interface ListData {
  readonly log: RowLookup;
  readonly rowContents: readonly RowContent[];
  /** Set once the log has turned out to be one of Kubernetes. */
  readonly origins?: EntryOrigins | undefined;
  /** The outcomes of the listed entries that ask raft's own store for a change, by index. */
  readonly outcomes?: ReadonlyMap<bigint, EntryOutcome> | undefined;
}

/** Renders the heading and the visible rows, with the minimap on their right. */
export function renderEntryList(
  state: InspectorState,
  { log, rowContents, origins, outcomes }: ListData,
): readonly Line[] {
  const { listRows: height, listColumns, isWide } = computeInspectorLayout(state);
  const visibleCount = Math.max(0, Math.min(height, log.rowCount - state.listTop));
  const visibleRows = Array.from({ length: visibleCount }, (_, i) => {
    const row = log.getRow(state.listTop + i);
    const content = rowContents.find((candidate) => isSameRow(candidate.row, row));
    return { number: state.listTop + i, row, content, outcome: content && outcomes?.get(content.row.index) };
  });
  const columns = chooseColumns(state, listColumns, origins);
  const { extent } = log;
  const widths = columns.map((column) => {
    const texts = visibleRows.map(({ row, content }) => (row.type === 'entry' ? column.format(row, content) : ''));
    const widestText = column.formatWidest?.(extent) ?? '';
    return Math.max(column.widthMin, column.title.length, ...[widestText, ...texts].map(({ length }) => length));
  });
  const heading = columns.map((column, i) => span(padCell(column.title, column, widths[i] ?? 0) + COLUMN_GAP, 'bold'));
  // Nearly all keys of Kubernetes share their start, which only a search needs to show.
  const omitsRoot = origins !== undefined && state.pattern?.includes('registry') !== true;
  const commands = highlightMatches(
    visibleRows.map(({ row, content, outcome }) =>
      dropLeadingColumns(
        row.type === 'entry' ? addOutcome(renderPreview(row, content, omitsRoot), content, outcome) : [],
        state.commandScrollColumns,
      ),
    ),
    state.pattern,
  );
  const isAligned = isWide && state.commandScrollColumns === 0;
  const previews = isAligned ? alignCommands(commands, Math.floor(listColumns * KEY_COLUMN_FRACTION)) : commands;
  const minimap = renderMinimap(log, state.cursor, height);
  const marks = [...state.marks.values()];
  const lines = visibleRows.map(({ number, row, content, outcome }, position): Line => {
    const isSelected = number === state.cursor;
    // `>` shows the selected row even without colour. `'` shows a row that the user has bookmarked.
    const marker = span(isSelected ? '>' : marks.some((mark) => isBookmarked(number, mark, log)) ? "'" : ' ');
    const isPast = row.type === 'entry' && isPastCommitIndex(row, log.commitIndex);
    const doubt = isPast ? '?' : outcome?.type === 'unknown' ? '~' : undefined;
    const bound = row.type === 'entry' ? findRowBound(row, log) : undefined;
    const renderCell = (column: Column, i: number) => {
      // The mark of a bound goes in the gap before the time, so that the digits stay aligned.
      const isBeforeBound = bound !== undefined && columns[i + 1] === TIME_COLUMN;
      const gap = isBeforeBound ? ' ' : doubt && i === columns.length - 1 ? '' : COLUMN_GAP;
      const text = bound !== undefined && column === TIME_COLUMN ? bound : column.format(row, content);
      return span(padCell(text, column, widths[i] ?? 0) + gap, column.style);
    };
    const cells = row.type === 'damage' ? renderDamageCells(row, widths, columns) : columns.map(renderCell);
    const preview = previews[position] ?? [];
    const text = fitLine([marker, ...cells, ...(doubt ? markDoubt(preview, doubt) : preview)], listColumns - 2);
    const selectedStyle = row.type === 'damage' ? DAMAGE_BADGES[getDamageStyle(row)] : 'selected';
    const shown = text.map((each) => (isSelected && each.style !== 'match' ? span(each.text, selectedStyle) : each));
    return [...shown, span(' '), minimap[position] ?? span('')];
  });
  return [[span(' '), ...heading, span(formatCommandTitle(state), 'bold')], ...lines];
}

/** Formats a bound for the time of a change of members: the lower one, if it is known. */
export function findRowBound(row: IndexedEntry, { changeTimes }: RowLookup): string | undefined {
  const { previous, next } = changeTimes.findWholeChange(row) ?? {};
  return previous ? `≥${formatLocalClock(previous.timeMs)}` : next && `≤${formatLocalClock(next.timeMs)}`;
}

/** The mark replaces the gap before the preview, so that a row stays in place without it. The footer explains it. */
function markDoubt(preview: Line, mark: '?' | '~'): Line {
  // An effect can stay unknown in a whole log, so only the colour of a successful write is taken away.
  const isDimmed = (style: Style | undefined) => (mark === '?' ? style !== 'match' : style === 'added');
  return [span(`${mark} `, 'note'), ...preview.map(({ text, style }) => span(text, isDimmed(style) ? 'dim' : style))];
}

/** More keys than this cannot be visible. */
const LEASE_KEYS_MAX = 50;

function addOutcome(preview: Line, content: RowContent | undefined, outcome: EntryOutcome | undefined): Line {
  if (content?.type !== 'entry' || outcome === undefined) return preview;
  if (outcome.leaseKeys !== undefined) {
    const keys = outcome.leaseKeys.slice(0, LEASE_KEYS_MAX).map((key) => JSON.stringify(key));
    return [...preview, span(': '), span(formatTextPreview(keys.join(', '), ROW_PREVIEW_CHARACTERS_MAX), 'kind')];
  }
  // A lease can end without a key or a lock. A request for a lock can join its queue.
  if (outcome.type !== 'unchanged' || content.request === 'lease end') return preview;
  return [span(content.request === 'lock' ? 'not acquired: ' : 'no change: ', 'note'), span(content.preview, 'dim')];
}

function formatCommandTitle({ commandScrollColumns }: InspectorState): string {
  return commandScrollColumns === 0 ? 'entry' : `entry from column ${commandScrollColumns + 1} (←)`;
}

export function getDamageStyle(damage: IndexedDamage): 'fatal' | 'note' {
  return damage.fatal ? 'fatal' : 'note';
}

/** Like `pluralize`, but with thousands separators. */
export function formatCountWithNoun(count: number, singular: string, plural?: string): string {
  return `${groupDigits(count)} ${pluralizeNoun(count, singular, plural)}`;
}

export function findRow(log: RowLookup, rowNumber: number): IndexedRow | undefined {
  return rowNumber >= 0 && rowNumber < log.rowCount ? log.getRow(rowNumber) : undefined;
}

export function isSameRow(a: IndexedRow, b: IndexedRow): boolean {
  if (a.offset !== b.offset || a.segment.path !== b.segment.path || a.type !== b.type) return false;
  return a.type !== 'entry' || b.type !== 'entry' || (a.index === b.index && a.term === b.term);
}

function renderDamageCells(row: IndexedDamage, widths: readonly number[], columns: readonly Column[]): readonly Span[] {
  const style = getDamageStyle(row);
  const cells = columns.map((column, i) => {
    const isMarked = column.format === INDEX_COLUMN.format;
    const text = isMarked ? '!!' : column.format(row, undefined);
    return span(padCell(text, column, widths[i] ?? 0) + COLUMN_GAP, isMarked ? style : column.style);
  });
  return [...cells, span(row.detail, style)];
}

export function renderPreview(row: IndexedEntry, content: RowContent | undefined, omitsRoot: boolean): readonly Span[] {
  if (content === undefined) return [];
  if (content.type === 'changed') return [span('(this entry cannot be read)', 'note')];
  const { kind } = content;
  const preview = omitsRoot ? content.preview.replace(/(?<=^\w+ ")\/registry\//, '…/') : content.preview;
  if (row.isOverwritten === true) return [span('overwritten: ', 'note'), span(preview || kind, 'dim')];
  if (kind === 'noop') return [span(preview || 'noop', 'term'), span(preview ? '' : ' (new leader)', 'dim')];
  if (kind === 'unknown') return [span('unknown ', 'note'), span(preview)];
  return kind === 'configuration' ? [span(preview || kind, 'term')] : colourCommand(preview);
}

function padCell(text: string, { align }: Column, width: number): string {
  return align === 'right' ? text.padStart(width) : text.padEnd(width);
}
