// Builds the inspector's screen from its state, and lays out its panels.

import { basename } from 'node:path';
import { Box } from 'ink';
import type { ReactElement } from 'react';
import type { SelectionLabel } from '../../../inspect/log/entry/selection.ts';
import type { Backlog } from '../../../inspect/log/index/coverage.ts';
import type { EntryRowContent } from '../../../inspect/log/index/row-content.ts';
import type { IndexedRow, RowLookup } from '../../../inspect/log/index/row-index.ts';
import { isPastCommitIndex } from '../../../inspect/log/known-commit.ts';
import { formatLocalClock } from '../../../lib/sys/format-time.ts';
import { groupDigits } from '../../../lib/text/format.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import { Page, Panel, Screen } from '../screen/components.tsx';
import { INSPECTOR_KEY_HELP, type KeyHelp, renderKeys, TABLE_KEY_HELP } from '../screen/keys.ts';
import {
  fitLine,
  type Line,
  line,
  measureLine,
  PANEL_FRAME,
  span,
  type TerminalSize,
  wrapToLines,
} from '../screen/line.ts';
import { buildHelpPage, measurePage, type PageText } from '../screen/page-view.ts';
import { measureText } from '../screen/text-width.ts';
import { renderNamedMembers } from './describe-entry.ts';
import { DETAIL_ROWS_MIN, type DetailPane, renderDetailPane } from './detail-view.ts';
import {
  areRowsLoaded,
  computeInspectorLayout,
  type InspectorState,
  type RunningSearch,
  type ScreenMetrics,
} from './inspector-state.ts';
import {
  findRow,
  findRowBound,
  formatCountWithNoun,
  getDamageStyle,
  PAST_COMMIT_TEXT,
  renderEntryList,
} from './list-view.ts';
import { renderTerms } from './log-map.ts';
import { renderPrompt } from './prompt-line.ts';
import type { InspectorData } from './screen-content.ts';
import { type KvPane, renderKvPane } from './state-view.ts';

type PanelContent = Parameters<typeof Panel>[0];

/** The largest share of a wide screen's height that the members take, and likewise the terms. */
const OVERVIEW_FRACTION = 0.16;

const STATE_PREVIEW_ROWS_MIN = 4;

/** Everything on the screen as plain data, so that an unchanged screen is recognized and not laid out again. */
export interface InspectorView {
  readonly size: TerminalSize;
  readonly help: { readonly page: PageText; readonly top: number } | undefined;
  readonly isWide: boolean;
  readonly list: PanelContent | undefined;
  /** The detail, and the panels beside or below it. */
  readonly details: readonly PanelContent[];
  readonly status: Line;
  readonly statusRight: Line;
}

export function renderInspectorScreen({ size, help, isWide, list, details, ...bar }: InspectorView): ReactElement {
  if (help !== undefined) return <Page title={line('Keys', 'bold')} size={size} {...help} />;
  return (
    <Screen size={size} {...bar}>
      <Box flexGrow={1} flexDirection={isWide ? 'row' : 'column'}>
        {list && <Panel {...list} />}
        {details.length > 0 && (
          <Box flexGrow={1} flexDirection={isWide ? 'column' : 'row'}>
            {details.map((panel) => (
              <Panel key={panel.title[0]?.text} {...panel} />
            ))}
          </Box>
        )}
      </Box>
    </Screen>
  );
}

export function buildInspectorView(state: InspectorState, data: InspectorData): InspectorView {
  const { size, helpTop, cursor } = state;
  const { pane, isWide, side, detailColumns } = computeInspectorLayout(state);
  const { detail, kvPane, overviews = [], spareRows = 0 } = renderPanes(state, data);
  const sideSize = isWide ? { height: side.rows + PANEL_FRAME.rows } : { width: side.columns + PANEL_FRAME.columns };
  const sides = kvPane ? [{ ...buildKvPanel(kvPane), ...sideSize }] : overviews;
  const lower = detail?.dump ? buildDumpPanel(detail.dump) : buildStatePreview(data, { ...side, rows: spareRows });
  const details = [
    ...(detail ? buildDetailPanels(detail, findRow(data.log, cursor), lower, detailColumns) : []),
    ...sides,
  ];
  const list = pane === 'detail' ? undefined : buildListPanel(state, data);
  const help = helpTop === undefined ? undefined : { page: buildInspectorHelp(state), top: helpTop };
  return { size, help, isWide, list, details, ...renderStatusBar(state, (room) => renderKeyBar(state, data, room)) };
}

function renderPanes(state: InspectorState, data: InspectorData) {
  const { pane, isWide, detailRows, detailColumns: columns, side } = computeInspectorLayout(state);
  if (pane === 'list') return {};
  const canSplit = isWide && state.stateView === undefined;
  const overviews = canSplit && state.indexName === 'index' ? buildOverviews(state, data) : [];
  const rows = overviews.reduce((free, { height }) => free - height, detailRows);
  const detail = columns === 0 ? undefined : renderDetailPane(state, data.log, data, { rows, columns, canSplit });
  const kvState = state.stateView && data.kvState;
  return {
    detail,
    kvPane:
      kvState && renderKvPane(kvState, { ...side, top: state.detailTop, hasDetail: columns > 0 }, data.log.commitIndex),
    overviews,
    spareRows: canSplit ? rows - Math.max(DETAIL_ROWS_MIN, detail?.lineCount ?? 0) - PANEL_FRAME.rows : 0,
  };
}

/** Builds a panel of the state for the rows that a short entry leaves free. It does not scroll. */
function buildStatePreview({ kvState, log }: InspectorData, size: TerminalSize): PanelContent | undefined {
  const shown = kvState?.type === 'replaying' ? kvState.previous : kvState;
  if (shown === undefined || size.rows < STATE_PREVIEW_ROWS_MIN) return undefined;
  const { title, lines, lineCount } = renderKvPane(shown, { ...size, top: 0, hasDetail: true }, log.commitIndex);
  const footer = line(lineCount > lines.length ? 'press s to scroll' : '', 'dim');
  return { title: line(title, 'bold'), children: lines, footer };
}

function buildDumpPanel({ lines, legend, location }: NonNullable<DetailPane['dump']>): PanelContent {
  return { title: line('Bytes', 'bold'), titleRight: legend, footer: line(location, 'dim'), children: lines };
}

function buildKvPanel({ title, lines, lineCount }: KvPane): PanelContent {
  return { title: line(title, 'bold'), children: lines, footer: renderScrollHint(lineCount - lines.length) };
}

export function renderScrollHint(hiddenCount: number): Line {
  return line(hiddenCount > 0 ? `${formatCountWithNoun(hiddenCount, 'more line')}: J K scroll` : '', 'dim');
}

/** Builds the panel of the selected row. If there is a `lower` panel, that one takes the free rows. */
function buildDetailPanels(
  detail: DetailPane,
  row: IndexedRow | undefined,
  lower: PanelContent | undefined,
  columns: number,
): readonly PanelContent[] {
  const { title, lines, lineCount, location = '' } = detail;
  const tone = row?.type === 'damage' ? getDamageStyle(row) : 'dim';
  const panel = { title: line(title, tone === 'dim' ? 'bold' : tone), tone, children: lines } as const;
  const scrollHint = renderScrollHint(lineCount - lines.length);
  if (lower !== undefined)
    return [{ ...panel, height: Math.max(DETAIL_ROWS_MIN, lines.length) + PANEL_FRAME.rows }, lower];
  const wouldCutTitle = lineCount > lines.length && measureText(`${title}  `) + measureLine(scrollHint) > columns;
  return [
    {
      ...panel,
      ...(wouldCutTitle ? { footer: scrollHint } : { footer: line(location, 'dim'), titleRight: scrollHint }),
    },
  ];
}

/** Builds the panels of the members at the selected row and of the terms, each as high as its content. */
function buildOverviews(state: InspectorState, data: InspectorData) {
  const { log } = data;
  const { detailRows, detailColumns: columns } = computeInspectorLayout(state);
  const rows = Math.floor(detailRows * OVERVIEW_FRACTION);
  const { index = 0, configuration } = findSelectedConfiguration(state, data) ?? {};
  const members = configuration === undefined ? [] : [...renderNamedMembers(configuration, log.members)];
  if (members.length > rows) members.splice(rows - 1, Infinity, line(`and ${members.length - rows + 1} more`, 'dim'));
  const since = line(index === 0 ? 'since bootstrap' : `since index ${index}`, 'dim');
  return [
    { title: line('Members', 'bold'), titleRight: since, children: members },
    { title: line('Terms', 'bold'), children: renderTerms(log, state.cursor, { rows, columns }) },
  ]
    .filter(({ children }) => children.length > 0)
    .map((panel) => ({ ...panel, height: panel.children.length + PANEL_FRAME.rows }));
}

/** Finds the configuration in effect at the selected row; undefined if the log does not show it for certain. */
function findSelectedConfiguration({ cursor, filter }: InspectorState, { log, selectionLabel }: InspectorData) {
  if (log.damageCount > 0 && log.members.hasRepeatedIndex) return undefined;
  // Damage has the configuration of the entry before it, which a filter may hide.
  const rowNumbers = filter === undefined && selectionLabel === undefined ? [cursor, cursor - 1] : [cursor];
  const row = rowNumbers.map((number) => findRow(log, number)).find((each) => each?.type === 'entry');
  return row && log.members.findChange(row.index);
}

/** Measures the screen for `reduceInspector`, which needs the scroll limits and the format of the detail. */
export function measureScreen(state: InspectorState, data: InspectorData): ScreenMetrics {
  const { side } = computeInspectorLayout(state);
  const { detail, kvPane } = renderPanes(state, data);
  const entries = data.rowContents.filter((content) => content.type === 'entry');
  const hasTime = ({ row, timeMs }: EntryRowContent) => (timeMs ?? findRowBound(row, data.log)) !== undefined;
  const linesAbove = kvPane?.initialTop ?? 0;
  return {
    detailTopMin: 0 - linesAbove,
    detailTopMax: Math.max(
      0,
      (detail?.lineCount ?? 0) - (detail?.lines.length ?? 0),
      (kvPane?.lineCount ?? 0) - linesAbove - side.rows,
    ),
    detailFormat: detail?.format ?? state.chosenFormat ?? 'text',
    commandWidthMax: Math.max(0, ...entries.map(({ preview }) => measureText(preview))),
    hasTimestamps: state.screenMetrics.hasTimestamps || entries.some(hasTime),
    callerLengthMax: Math.max(state.screenMetrics.callerLengthMax, ...entries.map(({ caller = '' }) => caller.length)),
    unusedKeys: listUnusedKeys(state, data),
  };
}

function listUnusedKeys({ indexName }: InspectorState, { log, origins }: InspectorData): readonly string[] {
  const format = findRow(log, 0)?.segment.format;
  return [
    ...(format === undefined && origins === undefined ? [] : ['s']),
    ...(format?.openKeyView ? [] : ['Y']),
    ...(origins === undefined ? ['L'] : []),
    ...(indexName === 'index' ? [] : ['t T']),
  ];
}

export function buildInspectorHelp({ size, screenMetrics, selectedLog }: InspectorState): PageText {
  if (selectedLog !== undefined)
    return buildHelpPage(TABLE_KEY_HELP, [line('A cell shows the term of an entry.', 'dim')], measurePage(size));
  const keys = INSPECTOR_KEY_HELP.filter(([key]) => !screenMetrics.unusedKeys.includes(key));
  const rows = keys.toSpliced(-1, 0, ['≥ ≤', 'a time is a bound: at or after, at or before']);
  return buildHelpPage(rows, [line('Map: █▓ selected, ╪ damage, │┃ terms', 'dim')], measurePage(size));
}

function buildListPanel(state: InspectorState, data: InspectorData): PanelContent {
  const { log, selectionLabel } = data;
  const { isWide, listRows, listColumns } = computeInspectorLayout(state);
  const soFar = areRowsLoaded(state) && state.filter?.isStopped !== true ? '' : ' so far';
  const damage =
    log.damageCount === 0
      ? span(
          `no damage${selectionLabel?.hasIndexRange && !soFar ? ' shown' : soFar}${soFar && formatListedRange(log)}`,
          'healthy',
        )
      : span(`${formatCountWithNoun(log.damageCount, 'damaged range')}${soFar}`, 'fatal');
  const hasUnknownOutcome = [...(data.outcomes?.values() ?? [])].some(({ type }) => type === 'unknown');
  const commitLegend = isPastCommitIndex(log.extent, log.commitIndex) ? `  ? ${PAST_COMMIT_TEXT}` : '';
  const legend = `${commitLegend}${hasUnknownOutcome ? '  ~ effect not known' : ''}`;
  const position = groupDigits(Math.min(state.cursor + 1, log.rowCount));
  return {
    title: [
      ...renderLogName(data),
      ...listFilterLabels(state, selectionLabel).map((label) => span(`  ${label}`, 'note')),
    ],
    titleRight: [span(`${formatEntryCount(state, log, selectionLabel)}, `), damage],
    footer: [span(`row ${position} of ${groupDigits(log.rowCount)}`, 'dim'), span(legend, 'note')],
    children: [...renderEntryList(state, data), ...renderNoMatchNote(state, data, listColumns)],
    ...(isWide ? { width: listColumns + PANEL_FRAME.columns } : { height: listRows + 1 + PANEL_FRAME.rows }),
  };
}

/** The node comes first, because a long path is cut off. An alias such as `leader` is omitted: it may become untrue. */
function renderLogName({ name, node }: InspectorData): Line {
  if (node === undefined) return line(name, 'bold');
  return [
    span(node.name, 'bold'),
    span(node.label === undefined ? '' : ` (${node.label})`, node.problem === undefined ? 'dim' : 'fatal'),
    span(basename(name) === name ? '' : `  ${name}`, 'dim'),
  ];
}

/** Formats `, in 3 to 9`. Empty if a filter hides entries, because the rows then do not show what was checked. */
function formatListedRange(log: RowLookup): string {
  const first = findRow(log, 0);
  return first?.type === 'entry' && log.entryCount === log.readCount
    ? `, in ${first.index} to ${log.extent.index}`
    : '';
}

/** Lists the active filters: those from command-line flags, and the pattern typed at the `&` prompt. */
function listFilterLabels({ filter }: InspectorState, selectionLabel: SelectionLabel | undefined): readonly string[] {
  const pattern = filter?.pattern && `&${escapeControlCharacters(filter.pattern)}`;
  return [selectionLabel?.flagsText, pattern, filter?.hidesLeases && 'no leases'].flatMap((label) => label || []);
}

/** Renders the prompt, a read error, a message or the keys, with background activity on the right. */
export function renderStatusBar(
  state: InspectorState,
  renderKeyHints: (columns: number) => Line,
): Pick<InspectorView, 'status' | 'statusRight'> {
  const { prompt, message, readError, size } = state;
  if (prompt !== undefined) return { status: renderPrompt(prompt, size.columns), statusRight: [] };
  const activity = listActivities(state).join(', ');
  const room = size.columns - (activity === '' ? 0 : activity.length + 1);
  const statusRight = activity === '' ? [] : line(activity, 'note');
  if (message !== undefined && readError === undefined)
    return { status: line(message, 'note'), statusRight: measureText(message) <= room ? statusRight : [] };
  if (readError === undefined) return { status: renderKeyHints(room), statusRight };
  // An error can last, so a message gets a part of the line.
  const note =
    message && fitLine(line(` ${message}`, 'note'), Math.min(measureText(message) + 1, Math.floor(size.columns / 3)));
  return { status: line(readError, 'fatal'), statusRight: note || statusRight };
}

function renderKeyBar(state: InspectorState, { log, entryEffect }: InspectorData, columns: number): Line {
  const formatKey: KeyHelp = ['x', state.screenMetrics.detailFormat === 'hex' ? 'text' : 'hex'];
  const hasFilter = state.pane !== 'detail' && Boolean(state.filter?.pattern);
  const areRowsFiltered = areRowsLoaded({ progress: undefined, filter: state.filter });
  const mayHaveKey = entryEffect?.keyCount !== 0;
  const keys: readonly (KeyHelp | false)[] = [
    ['?', 'help'],
    ['q', 'quit'],
    hasFilter && ['Esc', areRowsFiltered ? 'clear filter' : 'stop filtering'],
    state.pane === 'detail' ? ['Esc', 'list'] : ['Enter', 'view'],
    entryEffect?.undeleteCommand !== undefined && ['Y', 'copy undelete'],
    ['/', 'search'],
    ['L', state.filter?.hidesLeases ? 'show leases' : 'hide leases'],
    findRow(log, state.cursor)?.type !== 'damage' && formatKey,
    log.damageCount > 0 && ['e', 'damage'],
    ['s', 'state'],
    ['&', 'filter'],
    [':', 'go to'],
    mayHaveKey && ['c', 'next change'],
    mayHaveKey && ['C', 'previous change'],
    ['f', 'follow'],
    ['y', 'copy'],
  ];
  const offered = keys
    .filter((each) => each !== false)
    .filter(([key]) => !state.screenMetrics.unusedKeys.includes(key));
  return renderKeys(offered, columns);
}

function listActivities(state: InspectorState): readonly string[] {
  const { progress, search, filter, isFollowing, pendingJump, indexName } = state;
  const jump = typeof pendingJump === 'bigint' ? { by: indexName, value: pendingJump } : pendingJump;
  const target = typeof jump === 'object' ? `${jump.by} ${jump.value}` : `the ${jump}`;
  return [
    search === undefined ? '' : describeSearch(search),
    pendingJump === undefined ? '' : `going to ${target} (Esc stops)`,
    filter?.scannedFraction === undefined
      ? ''
      : `${filter.isStopped ? 'filter stopped at' : 'filtering'} ${formatProgress(filter.scannedFraction, 1)}`,
    progress === undefined ? '' : `indexing ${formatProgress(progress.doneBytes, progress.totalBytes)}`,
    state.backlog === undefined ? '' : describeBacklog(state.backlog),
    isFollowing ? 'following' : '',
  ].filter((text) => text !== '');
}

function describeBacklog({ staleSinceMs, earlierCount, laterCount }: Backlog): string {
  if (staleSinceMs !== undefined) return `view behind, as of ${formatLocalClock(staleSinceMs)}`;
  if (laterCount > 0) return `fetching, ${formatCountWithNoun(laterCount, 'entry', 'entries')} behind`;
  return earlierCount > 0 ? `fetching ${formatCountWithNoun(earlierCount, 'earlier entry', 'earlier entries')}` : '';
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
  const keys = [state.filter?.hidesLeases && 'L', state.filter?.pattern && 'Esc'].filter(Boolean).join(', then ');
  const advice = hasPromptFilter ? `press ${keys}.` : 'quit (q) and start again without these flags.';
  return [summary, `To see all entries, ${advice}`].flatMap((text) => wrapToLines(text, columns, 'note'));
}
