// Renders a complete inspector screen from its state: title, list, lower pane and status line. The minimap is a
// vertical bar beside the list that stands for the whole log.

import type { RowLookup } from '../../../inspect/browse/row-index.ts';
import type { SelectionLabel } from '../../../inspect/entry/selection.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import { INSPECTOR_KEY_HELP } from '../screen/keys.ts';
import {
  EMPTY_LINE,
  fitLines,
  isTooSmall,
  justifyLine,
  type Line,
  line,
  span,
  type TerminalSize,
  TOO_SMALL_LINE,
  wrapToLines,
} from '../screen/line.ts';
import { buildHelpPage, type Page, renderPage } from '../screen/page-view.ts';
import { measureText } from '../screen/text-width.ts';
import {
  areRowsLoaded,
  computeInspectorLayout,
  type InspectorState,
  type RunningSearch,
  type ScreenMetrics,
} from './inspector-state.ts';
import { formatCountWithNoun, renderEntryList } from './list-view.ts';
import { renderLowerPane } from './lower-view.ts';
import { renderPrompt } from './prompt-line.ts';
import type { InspectorData } from './screen-content.ts';

/** The width of the minimap, including the gap between it and the list. */
const MINIMAP_COLUMNS = 3;
const BLANK_MINIMAP = span(' '.repeat(MINIMAP_COLUMNS));
const NOTE_INDENT = '  ';

/** Renders all lines of the screen. The last row stays empty, because a completely filled screen flickers. */
export function renderInspectorScreen(state: InspectorState, data: InspectorData): readonly Line[] {
  const { size } = state;
  const lineCount = Math.max(1, size.rows - 1);
  const layout = computeInspectorLayout(state);
  if (isTooSmall(size)) return fitLines([TOO_SMALL_LINE], lineCount, size.columns);
  if (state.helpTop !== undefined)
    return fitLines(renderPage(buildInspectorHelp(size), size, state.helpTop), lineCount, size.columns);
  const lines = [renderTitle(state, data)];
  const { log } = data;
  if (layout.pane !== 'detail') {
    const minimap = renderMinimap(state, log, layout.listRows);
    const [heading = EMPTY_LINE, ...listLines] = renderEntryList(state, log, data.rowContents, layout.listRows);
    const rows = addNoMatchNote(listLines, state, data);
    lines.push([BLANK_MINIMAP, ...heading], ...rows.map((row, i) => [...(minimap[i] ?? [BLANK_MINIMAP]), ...row]));
  }
  if (layout.pane !== 'list') {
    const { heading, lines: lowerLines } = renderLowerPane(state, data);
    lines.push(heading, ...lowerLines);
    if (layout.pane === 'detail') lines.push(EMPTY_LINE);
  }
  lines.push(renderStatusLine(state, data));
  return fitLines(lines, lineCount, size.columns);
}

/** Measures the screen for `reduceInspector`, which needs the scroll limits and the format of the lower pane. */
export function measureScreen(state: InspectorState, data: InspectorData): ScreenMetrics {
  const { lineCount: detailLineCount, format } = renderLowerPane(state, data);
  const entries = data.rowContents.filter((content) => content.type === 'entry');
  return {
    detailLineCount,
    detailFormat: format,
    commandWidthMax: Math.max(0, ...entries.map(({ preview }) => measureText(preview))),
    hasTimestamps: state.screenMetrics.hasTimestamps || entries.some(({ timeMs }) => timeMs !== undefined),
  };
}

export function buildInspectorHelp(size: TerminalSize): Page {
  return buildHelpPage(INSPECTOR_KEY_HELP, [line('map: █ selected, ! damage, ░▒ terms', 'dim')], size);
}

/** If the filters match no entry, adds as much of an explanation as fits below the last row. */
function addNoMatchNote(rows: readonly Line[], state: InspectorState, data: InspectorData): readonly Line[] {
  const columns = state.size.columns - NOTE_INDENT.length - MINIMAP_COLUMNS;
  const notes = renderNoMatchNote(state, data, columns);
  const firstNoteLine = data.log.rowCount - state.listTop;
  return rows.map((row, i) => {
    const note = notes[i - firstNoteLine];
    return note === undefined ? row : [span(NOTE_INDENT), ...note];
  });
}

function renderTitle(state: InspectorState, { log, name, selectionLabel }: InspectorData): Line {
  const damageText = log.damageCount === 0 ? 'no damage' : formatCountWithNoun(log.damageCount, 'damage', 'damages');
  const soFarSuffix = areRowsLoaded(state) && state.filter?.isStopped !== true ? '' : ' so far';
  const filterLabels = listFilterLabels(state, selectionLabel).map((label) => span(`  ${label}`, 'note'));
  const counts = `${formatEntryCount(state, log, selectionLabel)}, ${damageText}${soFarSuffix}`;
  return justifyLine([span(name, 'bold'), ...filterLabels], counts, state.size.columns);
}

/** Lists the active filters: those from command-line flags, and the pattern typed at the `&` prompt. */
function listFilterLabels({ filter }: InspectorState, selectionLabel: SelectionLabel | undefined): readonly string[] {
  return [selectionLabel?.flagsText, filter && `&${escapeControlCharacters(filter.pattern)}`].filter(
    (label) => label !== undefined,
  );
}

/** Renders the prompt, a message, a read error or the position, with background activity on the right. */
function renderStatusLine(state: InspectorState, { log }: InspectorData): Line {
  const { prompt, message, readError, size } = state;
  const activity = listActivities(state).join(', ');
  if (prompt !== undefined) return renderPrompt(prompt, size.columns);
  if (message !== undefined) {
    const hasRoomForActivity = measureText(message) + 1 + activity.length <= size.columns;
    return justifyLine(line(message, 'note'), hasRoomForActivity ? activity : '', size.columns);
  }
  if (readError !== undefined) return justifyLine(line(readError, 'fatal'), activity, size.columns);
  const row = log.rowCount === 0 ? 0 : state.cursor + 1;
  const position = `row ${row.toLocaleString('en')} of ${log.rowCount.toLocaleString('en')}`;
  return justifyLine([span(position), span('   ? help   q quit', 'dim')], activity, size.columns);
}

function listActivities({
  progress,
  search,
  filter,
  isFollowing,
  pendingJump,
  indexName,
}: InspectorState): readonly string[] {
  const target = typeof pendingJump === 'bigint' ? `${indexName} ${pendingJump}` : `the ${pendingJump}`;
  return [
    search === undefined ? '' : describeSearch(search),
    pendingJump === undefined ? '' : `going to ${target} (Esc stops)`,
    filter?.scannedFraction === undefined
      ? ''
      : `${filter.isStopped ? 'filter stopped at' : 'filtering'} ${formatProgress(filter.scannedFraction, 1)}`,
    progress === undefined ? '' : `indexing ${formatProgress(progress.doneBytes, progress.totalBytes)}`,
    isFollowing ? 'following' : '',
  ].filter((text) => text !== '');
}

function describeSearch(search: RunningSearch): string {
  if ('time' in search) return `going to ${search.time} (Esc stops)`;
  return `searching /${search.pattern}/ at row ${search.reachedRow.toLocaleString('en')}`;
}

function formatProgress(done: number, total: number): string {
  return `${total === 0 ? 0 : Math.min(100, Math.floor((100 * done) / total))}%`;
}

/** Formats `12 entries`, or `3 of 12 entries` if a filter hides some. */
function formatEntryCount(
  { filter }: InspectorState,
  { entryCount, readCount }: RowLookup,
  selectionLabel: SelectionLabel | undefined,
): string {
  if (filter === undefined && selectionLabel === undefined) return formatCountWithNoun(entryCount, 'entry', 'entries');
  // `readCount` counts the entries read, matching or not. With an index range, that may be only a part of the log.
  const suffix = filter === undefined && selectionLabel?.hasIndexRange === true ? ' read' : '';
  return `${entryCount.toLocaleString('en')} of ${formatCountWithNoun(readCount, 'entry', 'entries')}${suffix}`;
}

function renderNoMatchNote(
  state: InspectorState,
  { log, selectionLabel }: InspectorData,
  columns: number,
): readonly Line[] {
  const filterLabels = listFilterLabels(state, selectionLabel);
  if (filterLabels.length === 0 || log.entryCount > 0 || !areRowsLoaded(state)) return [];
  const hasPromptFilter = state.filter !== undefined;
  const rangeSuffix = !hasPromptFilter && selectionLabel?.hasIndexRange === true ? ' that were read' : '';
  const summary = `0 of ${formatCountWithNoun(log.readCount, 'entry', 'entries')}${rangeSuffix} match: ${filterLabels.join(' ')}`;
  const advice = hasPromptFilter ? 'press & and Enter.' : 'quit (q) and start again without these flags.';
  return [summary, `To see all entries, ${advice}`].flatMap((text) => wrapToLines(text, columns, 'note'));
}

/** The minimap alternates between these shades at each new term. */
const TERM_SHADES = ['░', '▒'] as const;

/**
 * Renders the minimap, which marks the selected row, the visible range, damage and term changes. If the whole log is
 * visible, each line stands for the row beside it.
 */
function renderMinimap(state: InspectorState, log: RowLookup, height: number): readonly Line[] {
  const { rowCount } = log;
  const fitsOnScreen = state.listTop === 0 && rowCount <= height;
  const scaleRowCount = fitsOnScreen ? height : rowCount;
  const visibleRange = { from: state.listTop, to: Math.min(rowCount, state.listTop + height) };
  let shade = 0;
  let previousTerm: bigint | undefined;
  return Array.from({ length: height }, (_, i) => {
    const firstRow = Math.floor((i * scaleRowCount) / height);
    const endRow = Math.max(firstRow + 1, Math.floor(((i + 1) * scaleRowCount) / height));
    if (firstRow >= rowCount) return [BLANK_MINIMAP];
    const term = log.getTerm(endRow - 1);
    if (term !== previousTerm && previousTerm !== undefined) shade = 1 - shade;
    previousTerm = term;
    const isVisible = firstRow < visibleRange.to && endRow > visibleRange.from;
    const scrollbarCell =
      state.cursor >= firstRow && state.cursor < endRow ? span('█', 'bold') : span(isVisible ? '│' : ' ', 'dim');
    const termOrDamageCell = log.hasDamage(firstRow, endRow)
      ? span('!', 'fatal')
      : span(TERM_SHADES[shade] ?? ' ', 'term');
    return [scrollbarCell, termOrDamageCell, span(' ')];
  });
}
