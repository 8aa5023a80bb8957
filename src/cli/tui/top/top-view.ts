// Renders the screen of `raft top` by stacking its sections: health, problems, node table, locks, timeline and
// events. The input is an overview: the status of all nodes at one point in time.

import { formatRecentTime } from '../../../lib/sys/format-time.ts';
import { pluralize } from '../../../lib/text/pluralize.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import { getNodeLabelById } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview } from '../../../operate/health/overview.ts';
import { Timeline } from '../../../operate/monitor/timeline/timeline.ts';
import { formatLockHolders, type LockHolder, parseReservationName } from '../../../raft/model/lock.ts';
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
  toPlainText,
  truncateLine,
  wrapSpans,
} from '../screen/line.ts';
import { renderPage } from '../screen/page-view.ts';
import {
  countHiddenProblems,
  type HeaderLayout,
  renderClusterEvents,
  renderHealthSummary,
  renderMembershipChange,
  renderProblemSummary,
  renderSystemTitle,
  renderUpgradeStatus,
} from './health-lines.ts';
import { filterAndSortNodes, includesIgnoreCase } from './node-order.ts';
import { renderNodeTable } from './node-table.ts';
import { countTimelineRows, renderTimeline, selectVisibleNodes, type TimelineInput } from './timeline-view.ts';
import { buildCurrentPage, findSelectedNode } from './top-pages.ts';
import type { NodeActionRequest, TopState } from './top-state.ts';

/** On screens with fewer rows, the header above the table is kept as short as possible. */
const FULL_HEADER_ROWS_MIN = 20;

/** The range of chart heights on a tall screen. */
const CHART_ROWS = { min: 4, max: 10 } as const;
const TALL_SCREEN_ROWS_MIN = 40;

/** The number of rows kept for events before the charts may grow taller. */
const EVENT_ROWS_RESERVED = 12;

/** Renders one part of the screen in at most `rows` lines, possibly none. */
type SectionRenderer = (rows: number) => readonly Line[];

/** Renders all lines of the screen. The last row stays empty, because a completely filled screen flickers. */
export function renderTopScreen(
  state: TopState,
  overview: ClusterOverview,
  timeline = buildInitialTimeline(overview),
): readonly Line[] {
  const { size } = state;
  const lineCount = Math.max(1, size.rows - 1);
  const lines = renderContent(state, overview, timeline, lineCount);
  // The status line stays at the bottom.
  const body = fitLines(lines.slice(0, -1), lineCount - 1, size.columns);
  return [...body, truncateLine(lines.at(-1) ?? EMPTY_LINE, size.columns)].map(escapeSpans);
}

/** Formats the screen once as plain text, without a height limit. */
export function formatTopText(overview: ClusterOverview, { columns }: { readonly columns: number }): string {
  const rows = Number.POSITIVE_INFINITY;
  const { nodes } = overview;
  const timelineInput = { overview, timeline: buildInitialTimeline(overview), nodes, zoom: 0 };
  const sections = buildSections(overview, { columns, rows, isShortScreen: false }, [
    () => renderNodeTable(nodes, overview, columns),
    () => renderTimeline(timelineInput, { columns, rows: countTimelineRows(nodes.length), chartRows: 1 }),
  ]);
  const lines = stackSections(sections, rows, /* gap */ 1);
  return lines.map((each) => toPlainText(escapeSpans(each))).join('\n');
}

/** Builds a timeline from a single overview, with only the history that the nodes themselves report. */
function buildInitialTimeline(overview: ClusterOverview): Timeline {
  const timeline = new Timeline({ intervalMs: 1_000 });
  timeline.add(overview);
  return timeline;
}

function renderContent(
  state: TopState,
  overview: ClusterOverview,
  timeline: Timeline,
  lineCount: number,
): readonly Line[] {
  const { size, page, zoom } = state;
  if (isTooSmall(size)) return [TOO_SMALL_LINE];
  const notice = renderNotice(state, overview.atMs);
  const openPage = buildCurrentPage(state, overview);
  if (openPage !== undefined && page !== undefined) return renderPage(openPage, size, page.top, notice);
  const isShortScreen = size.rows < FULL_HEADER_ROWS_MIN;
  const nodes = filterAndSortNodes(overview, state);
  const selectedUrl = findSelectedNode(state, overview)?.url;
  const events = overview.events.filter(({ node, message }) => includesIgnoreCase(`${node} ${message}`, state.filter));
  const sections = buildSections({ ...overview, events }, { ...size, isShortScreen }, [
    (rows) =>
      renderNodeTable(
        selectVisibleNodes(nodes, selectedUrl, Math.max(1, rows - 1)),
        overview,
        size.columns,
        selectedUrl,
      ),
    (rows) => renderVisibleTimeline({ overview, timeline, nodes, selectedUrl, zoom }, size, rows),
  ]);
  const body = stackSections(sections, lineCount - 1, /* gap */ isShortScreen ? 0 : 1);
  return [...body.slice(0, lineCount - 1), notice ?? renderKeyHints(state, overview)];
}

/** Builds the sections, most urgent first. */
function buildSections(
  overview: ClusterOverview,
  layout: HeaderLayout,
  [renderTable, renderTimelineSection]: readonly [SectionRenderer, SectionRenderer],
): readonly SectionRenderer[] {
  const { columns } = layout;
  return [
    () =>
      addClock([...renderSystemTitle(overview, layout), ...renderHealthSummary(overview, layout)], overview, columns),
    () => renderProblemSummary(overview, layout),
    () => renderMembershipChange(overview, layout),
    () => renderUpgradeStatus(overview, layout),
    renderTable,
    (rows) => renderLocks(overview, Math.ceil(rows / 4)),
    renderTimelineSection,
    (rows) => renderClusterEvents(overview.events.slice(0, Math.max(0, rows)), overview),
  ];
}

/** Stacks the sections with `gap` blank lines between them. Each may use all the rows that are left. */
function stackSections(sections: readonly SectionRenderer[], rows: number, gap: number): readonly Line[] {
  const lines: Line[] = [];
  for (const section of sections) {
    const gapRows = lines.length === 0 ? 0 : gap;
    const sectionLines = section(rows - lines.length - gapRows);
    if (sectionLines.length > 0) lines.push(...Array.from({ length: gapRows }, () => EMPTY_LINE), ...sectionLines);
  }
  return lines;
}

/** Renders the timeline. On a tall screen, the charts grow into the rows that the events do not need. */
function renderVisibleTimeline(view: TimelineInput, size: TerminalSize, rows: number): readonly Line[] {
  const eventRows = Math.min(EVENT_ROWS_RESERVED, view.overview.events.length);
  const freeRowsPerChart = Math.floor((rows - countTimelineRows(view.nodes.length) - eventRows) / 2);
  const chartRows =
    size.rows < TALL_SCREEN_ROWS_MIN ? 1 : Math.max(CHART_ROWS.min, Math.min(freeRowsPerChart, CHART_ROWS.max));
  return renderTimeline(view, { columns: size.columns, rows, chartRows });
}

/** Adds the time of the overview in the upper right corner, if there is room. */
function addClock(
  [first = EMPTY_LINE, ...others]: readonly Line[],
  { atMs }: ClusterOverview,
  columns: number,
): readonly Line[] {
  const time = formatRecentTime(atMs, atMs);
  const hasRoom = toPlainText(first).length + 2 + time.length <= columns;
  return [hasRoom ? justifyLine(first, time, columns) : first, ...others];
}

/** Escapes control characters, so that text from a node cannot move the cursor. */
function escapeSpans(spans: Line): Line {
  return spans.map(({ text, style }) => span(escapeControlCharacters(text), style));
}

const ACTION_MESSAGES: Readonly<
  Record<NodeActionRequest['action'], (node: string) => readonly [asked: string, running: string]>
> = {
  stop: (node) => [`Stop ${node}?`, `Stopping ${node}...`],
  start: (node) => [`Start ${node}?`, `Starting ${node}...`],
  kill: (node) => [`Kill ${node}?`, `Killing ${node}...`],
  transfer: (node) => [`Transfer leadership to ${node}?`, `Transferring leadership to ${node}...`],
};

/** Renders as many key hints as fit in the status line. */
function renderKeyHints(state: TopState, overview: ClusterOverview): Line {
  const actionHints = state.canChangeCluster ? ['S stop', 'R start', 'K kill', 'T transfer leadership'] : [];
  // A short screen has no separate line for the number of hidden problems, so it goes here.
  const hiddenProblemCount =
    state.size.rows < FULL_HEADER_ROWS_MIN ? (countHiddenProblems(overview, state.size) ?? 0) : 0;
  const hintTexts = [
    ...(hiddenProblemCount === 0 ? [] : [`! ${pluralize(hiddenProblemCount, 'more problem')}`]),
    '? help',
    'q quit',
    'Enter details',
    'l output',
    'i log',
    ...actionHints,
    '/ filter',
    's sort',
    'p freeze',
  ];
  const hints = hintTexts.map((text) => span(text, 'dim'));
  return wrapSpans(hints, state.size.columns)[0] ?? [];
}

/** Renders what replaces the key hints in the status line, if anything: a prompt, a message or the active modes. */
function renderNotice(state: TopState, atMs: number): Line | undefined {
  const { pendingAction, message, isPaused, filter, isTypingFilter } = state;
  if (isTypingFilter) return [span('/', 'bold'), span(`${filter}_`), span('   Enter keeps it, Esc shows all', 'dim')];
  if (pendingAction !== undefined) {
    const [question, running] = ACTION_MESSAGES[pendingAction.action](pendingAction.nodeName);
    return pendingAction.phase === 'asked' ? line(`${question} y/n`, 'bold') : line(running, 'note');
  }
  if (message !== undefined) return line(message.text, message.isFailure ? 'fatal' : 'note');
  const frozenText = isPaused ? `Frozen at ${formatRecentTime(atMs, atMs)}: p goes on` : '';
  const filterText = filter === '' ? '' : `Only ${JSON.stringify(filter)}: Esc shows all`;
  const text = [frozenText, filterText].filter((part) => part !== '').join('   ');
  return text === '' ? undefined : line(text, 'note');
}

function renderLocks({ locks, atMs, nodes }: ClusterOverview, rows: number): readonly Line[] {
  if (locks === undefined || rows < 1) return [];
  const describeHolder = ({ owner, sinceMs, token }: LockHolder) =>
    `${owner} since ${formatRecentTime(sinceMs, atMs)} (token ${token})`;
  const formatLockName = (name: string) => {
    // `raft node may-stop` reserves the right to stop a node by taking a specially named lock.
    const reservedNode = parseReservationName(name);
    return reservedNode === undefined ? name : `to stop ${getNodeLabelById({ nodes }, reservedNode.id)}`;
  };
  // `locks.first` lists only the first few locks. If some are not shown, the last row gives the total.
  const lines = locks.first
    .slice(0, locks.count > rows ? rows - 1 : rows)
    .map((lock) => [
      span('Lock '),
      span(formatLockName(lock.name), 'bold'),
      span(`: ${formatLockHolders(lock, describeHolder)}${lock.waiting === 0 ? '' : `, ${lock.waiting} waiting`}`),
    ]);
  const totalLine = line(`${pluralize(locks.count, 'lock')} in all: raft lock --list`, 'dim');
  return lines.length === locks.count ? lines : [...lines, totalLine];
}
