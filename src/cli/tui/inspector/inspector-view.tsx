// Builds the inspector's screen from its state, and lays out its panels.

import { Box } from 'ink';
import type { ReactElement } from 'react';
import type { RowLookup } from '../../../inspect/browse/row-index.ts';
import type { SelectionLabel } from '../../../inspect/entry/selection.ts';
import { groupDigits } from '../../../lib/text/format.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import { Page, Panel, Screen } from '../screen/components.tsx';
import { INSPECTOR_KEY_HELP } from '../screen/keys.ts';
import { type Line, line, span, type TerminalSize, wrapToLines } from '../screen/line.ts';
import { buildHelpPage, measurePage, type PageText } from '../screen/page-view.ts';
import { measureText } from '../screen/text-width.ts';
import { renderDetailPane } from './detail-view.ts';
import {
  areRowsLoaded,
  computeInspectorLayout,
  type InspectorState,
  PANEL_FRAME,
  type RunningSearch,
  type ScreenMetrics,
} from './inspector-state.ts';
import { findRow, formatCountWithNoun, renderEntryList } from './list-view.ts';
import { renderTerms } from './log-map.ts';
import { renderPrompt } from './prompt-line.ts';
import type { InspectorData } from './screen-content.ts';
import { renderKvPane } from './state-view.ts';

type PanelContent = Parameters<typeof Panel>[0];

/** Everything on the screen as plain data, so that an unchanged screen is recognized and not laid out again. */
export interface InspectorView {
  readonly size: TerminalSize;
  readonly helpTop: number | undefined;
  readonly isWide: boolean;
  readonly list: PanelContent | undefined;
  readonly detail: PanelContent | undefined;
  readonly side: PanelContent | undefined;
  readonly status: Line;
  readonly statusRight: Line;
}

export function renderInspectorScreen({
  size,
  helpTop,
  isWide,
  list,
  detail,
  side,
  ...bar
}: InspectorView): ReactElement {
  if (helpTop !== undefined)
    return <Page title={line('Keys', 'bold')} page={buildInspectorHelp(size)} size={size} top={helpTop} />;
  return (
    <Screen size={size} {...bar}>
      <Box flexGrow={1} flexDirection={isWide ? 'row' : 'column'}>
        {list && <Panel {...list} />}
        {(detail ?? side) && (
          <Box flexGrow={1} flexDirection={isWide ? 'column' : 'row'}>
            {detail && <Panel {...detail} />}
            {side && <Panel {...side} />}
          </Box>
        )}
      </Box>
    </Screen>
  );
}

export function buildInspectorView(state: InspectorState, data: InspectorData): InspectorView {
  const { size, helpTop, cursor } = state;
  const { pane, isWide, side } = computeInspectorLayout(state);
  const { detail, kvPane } = renderPanes(state, data);
  const hasTerms = isWide && state.indexName === 'index';
  const sidePane = kvPane ?? (hasTerms ? { title: 'Terms', lines: renderTerms(data.log, cursor, side) } : undefined);
  const sideSize = isWide ? { height: side.rows + PANEL_FRAME.rows } : { width: side.columns + PANEL_FRAME.columns };
  const row = findRow(data.log, cursor);
  return {
    size,
    helpTop,
    isWide,
    list: pane === 'detail' ? undefined : buildListPanel(state, data),
    detail: detail && {
      title: line(detail.title, 'bold'),
      titleRight: line(detail.lineCount > detail.lines.length ? `J K scroll ${detail.lineCount} lines` : '', 'dim'),
      footer: line(detail.location ?? '', 'dim'),
      tone: row?.type === 'damage' && row.fatal ? 'fatal' : 'dim',
      children: detail.lines,
    },
    side: sidePane && { title: line(sidePane.title, 'bold'), children: sidePane.lines, ...sideSize },
    ...renderStatusBar(state),
  };
}

function renderPanes(state: InspectorState, data: InspectorData) {
  const { pane, isWide, detailRows: rows, detailColumns: columns, side } = computeInspectorLayout(state);
  if (pane === 'list') return {};
  return {
    detail: columns === 0 ? undefined : renderDetailPane(state, data.log, data, { rows, columns }),
    kvPane: data.kvState && renderKvPane(data.kvState, { ...side, top: state.detailTop, isBelowDetail: isWide }),
  };
}

/** Measures the screen for `reduceInspector`, which needs the scroll limits and the format of the detail. */
export function measureScreen(state: InspectorState, data: InspectorData): ScreenMetrics {
  const { detailRows, side } = computeInspectorLayout(state);
  const { detail, kvPane } = renderPanes(state, data);
  const entries = data.rowContents.filter((content) => content.type === 'entry');
  return {
    detailTopMax: Math.max(0, (detail?.lineCount ?? 0) - detailRows, (kvPane?.lineCount ?? 0) - side.rows),
    detailFormat: detail?.format ?? state.chosenFormat ?? 'text',
    commandWidthMax: Math.max(0, ...entries.map(({ preview }) => measureText(preview))),
    hasTimestamps: state.screenMetrics.hasTimestamps || entries.some(({ timeMs }) => timeMs !== undefined),
  };
}

export function buildInspectorHelp(size: TerminalSize): PageText {
  return buildHelpPage(INSPECTOR_KEY_HELP, [line('map: █ selected, ╪ damage, │┃ terms', 'dim')], measurePage(size));
}

function buildListPanel(state: InspectorState, data: InspectorData): PanelContent {
  const { log, name, selectionLabel } = data;
  const { isWide, listRows, listColumns } = computeInspectorLayout(state);
  const soFar = areRowsLoaded(state) && state.filter?.isStopped !== true ? '' : ' so far';
  const damage =
    log.damageCount === 0
      ? span(`no damage${soFar}`, 'healthy')
      : span(`${formatCountWithNoun(log.damageCount, 'damage', 'damages')}${soFar}`, 'fatal');
  const position = groupDigits(Math.min(state.cursor + 1, log.rowCount));
  return {
    title: [span(name, 'bold'), ...listFilterLabels(state, selectionLabel).map((label) => span(`  ${label}`, 'note'))],
    titleRight: [span(`${formatEntryCount(state, log, selectionLabel)}, `), damage],
    footer: line(`row ${position} of ${groupDigits(log.rowCount)}`, 'dim'),
    children: [...renderEntryList(state, log, data.rowContents), ...renderNoMatchNote(state, data, listColumns)],
    ...(isWide ? { width: listColumns + PANEL_FRAME.columns } : { height: listRows + 1 + PANEL_FRAME.rows }),
  };
}

/** Lists the active filters: those from command-line flags, and the pattern typed at the `&` prompt. */
function listFilterLabels({ filter }: InspectorState, selectionLabel: SelectionLabel | undefined): readonly string[] {
  return [selectionLabel?.flagsText, filter && `&${escapeControlCharacters(filter.pattern)}`].filter(
    (label) => label !== undefined,
  );
}

/** Renders the prompt, a message, a read error or the keys, with background activity on the right. */
function renderStatusBar(state: InspectorState): Pick<InspectorView, 'status' | 'statusRight'> {
  const { prompt, message, readError, size } = state;
  if (prompt !== undefined) return { status: renderPrompt(prompt, size.columns), statusRight: [] };
  const activity = listActivities(state).join(', ');
  const room = size.columns - (activity === '' ? 0 : activity.length + 1);
  const statusRight = activity === '' ? [] : line(activity, 'note');
  if (message !== undefined)
    return { status: line(message, 'note'), statusRight: measureText(message) <= room ? statusRight : [] };
  return { status: readError === undefined ? renderKeyBar(state, room) : line(readError, 'fatal'), statusRight };
}

/** Lists as many keys as fit. Help and quit are the last to go. */
function renderKeyBar({ screenMetrics }: InspectorState, columns: number): Line {
  const formatKey = `x ${screenMetrics.detailFormat === 'hex' ? 'text' : 'hex'}`;
  const keys = [
    'Enter view',
    '/ search',
    formatKey,
    'e damage',
    's state',
    '& filter',
    ': go to',
    'c next change',
    'f follow',
    'y copy',
  ];
  const lastKeys = ['? help', 'q quit'];
  while (keys.length > 0 && ` ${[...keys, ...lastKeys].join('  ')} `.length > columns) keys.pop();
  return [...keys, ...lastKeys].flatMap((hint) => {
    const [key, ...words] = hint.split(' ');
    return [span(` ${key} `, 'kind'), span(`${words.join(' ')} `, 'dim')];
  });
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
  return `searching /${search.pattern}/ at row ${groupDigits(search.reachedRow)}`;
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
  return `${groupDigits(entryCount)} of ${formatCountWithNoun(readCount, 'entry', 'entries')}${suffix}`;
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
