import { formatRecentTime } from '../../../lib/sys/time-text.ts';
import { pluralize } from '../../../lib/text/counted.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import type { ClusterOverview } from '../../../operate/health/overview.ts';
import { Timeline } from '../../../operate/monitor/timeline/timeline.ts';
import {
  cutLine,
  EMPTY_LINE,
  filled,
  justified,
  type Line,
  line,
  span,
  textOfLine,
  wrapPieces,
} from '../screen/line.ts';
import { pageFrame } from '../screen/page-view.ts';
import { SIZE_MIN } from '../screen/size.ts';
import { eventLines } from './event-lines.ts';
import {
  changeLines,
  type HeaderLayout,
  healthLines,
  hiddenProblems,
  problemLines,
  systemLines,
  upgradeLines,
} from './health-lines.ts';
import { around, type LanesView, laneLines, laneRows } from './lane-lines.ts';
import { lockLines } from './lock-lines.ts';
import { hasText, shownNodes } from './node-order.ts';
import { tableLines } from './node-table.ts';
import { openPage, selectedNode } from './top-pages.ts';
import type { ActionRequest, TopState } from './top-state.ts';

/** On lower screens, the part above the table is as short as possible. */
const HIGH_ROWS_MIN = 20;

/** The height of the bars on a high screen. */
const BAR_ROWS = { min: 4, max: 10 } as const;
const TALL_ROWS_MIN = 40;

/** So many events are more useful than taller bars. */
const EVENTS_WANTED = 12;

/** Makes a part of the screen with at most `rows` lines. It can be empty. */
type Section = (rows: number) => readonly Line[];

/** The lines of the screen. The last one stays empty, because a full screen flickers. */
export function topFrame(
  state: TopState,
  overview: ClusterOverview,
  timeline = pastOf(overview),
): readonly Line[] {
  const { size } = state;
  const lineCount = Math.max(1, size.rows - 1);
  const lines = linesOf(state, overview, { lineCount, timeline });
  // The line about the keys stays at the bottom.
  const body = filled(lines.slice(0, -1), lineCount - 1, size.columns);
  return [...body, cutLine(lines.at(-1) ?? EMPTY_LINE, size.columns)].map(harmless);
}

/** A frame as plain text, without a limit for its length. */
export function topText(overview: ClusterOverview, { columns }: { readonly columns: number }): string {
  const rows = Number.POSITIVE_INFINITY;
  const table = () => tableLines(overview.nodes, { columns, overview });
  const { nodes } = overview;
  const view = { overview, timeline: pastOf(overview), nodes, zoom: 0 };
  const lanes = () => laneLines(view, { columns, rows: laneRows(nodes.length), barRows: 1 });
  const sections = sectionsOf(overview, { columns, rows, isLow: false }, [table, lanes]);
  const lines = stacked(sections, rows, 1);
  return lines.map((each) => textOfLine(harmless(each))).join('\n');
}

/** What the nodes themselves tell about the past. */
function pastOf(overview: ClusterOverview): Timeline {
  const timeline = new Timeline({ intervalMs: 1_000 });
  timeline.add(overview);
  return timeline;
}

function linesOf(
  state: TopState,
  overview: ClusterOverview,
  { lineCount, timeline }: { readonly lineCount: number; readonly timeline: Timeline },
): readonly Line[] {
  const { size, page } = state;
  if (size.columns < SIZE_MIN.columns || size.rows < SIZE_MIN.rows)
    return [line(`${SIZE_MIN.columns}x${SIZE_MIN.rows} at least; q quits`)];
  const status = statusLine(state, overview);
  const opened = openPage(state, overview);
  if (opened !== undefined && page !== undefined) return pageFrame(opened, size, page.top, status.notice);
  const table = (rows: number) => visibleTable(state, overview, rows);
  const isLow = size.rows < HIGH_ROWS_MIN;
  const lanes = (rows: number) => visibleLanes(state, { overview, timeline }, rows);
  const events = overview.events.filter(({ node, message }) => hasText(`${node} ${message}`, state.filter));
  const sections = sectionsOf({ ...overview, events }, { ...size, isLow }, [table, lanes]);
  const body = stacked(sections, lineCount - 1, isLow ? 0 : 1);
  return [...body.slice(0, lineCount - 1), status.notice ?? status.keys];
}

/** The sections, with the most urgent information first. */
function sectionsOf(
  overview: ClusterOverview,
  room: HeaderLayout,
  [table, lanes]: readonly [Section, Section],
): readonly Section[] {
  const { columns } = room;
  return [
    () => withTime([...systemLines(overview, room), ...healthLines(overview, room)], overview, columns),
    () => problemLines(overview, room),
    () => changeLines(overview, room),
    () => upgradeLines(overview, room),
    table,
    (rows) => lockLines(overview, Math.ceil(rows / 4)),
    lanes,
    (rows) => eventLines(overview.events.slice(0, Math.max(0, rows)), overview),
  ];
}

/** Stacks the sections. Each gets the rows that the earlier ones left. */
function stacked(sections: readonly Section[], rows: number, gap: number): readonly Line[] {
  const lines: Line[] = [];
  for (const section of sections) {
    const before = lines.length === 0 ? 0 : gap;
    const own = section(rows - lines.length - before);
    if (own.length > 0) lines.push(...Array.from({ length: before }, () => EMPTY_LINE), ...own);
  }
  return lines;
}

/** The table with as many nodes as fit, including the selected one. */
function visibleTable(state: TopState, overview: ClusterOverview, rows: number): readonly Line[] {
  const nodes = shownNodes(overview, state);
  const selected = selectedNode(state, overview)?.url;
  const { columns } = state.size;
  return tableLines(around(nodes, selected, Math.max(1, rows - 1)), { columns, overview, selected });
}

/** On a high screen, the bars take the room that the events leave. */
function visibleLanes(
  state: TopState,
  seen: Pick<LanesView, 'overview' | 'timeline'>,
  rows: number,
): readonly Line[] {
  const { size, zoom } = state;
  const nodes = shownNodes(seen.overview, state);
  const selected = selectedNode(state, seen.overview)?.url;
  const events = Math.min(EVENTS_WANTED, seen.overview.events.length);
  const spare = Math.floor((rows - laneRows(nodes.length) - events) / 2);
  const barRows = size.rows < TALL_ROWS_MIN ? 1 : Math.max(BAR_ROWS.min, Math.min(spare, BAR_ROWS.max));
  return laneLines({ ...seen, nodes, selected, zoom }, { columns: size.columns, rows, barRows });
}

/** The time of the overview in the upper right corner, if there is room. */
function withTime(
  [first = EMPTY_LINE, ...others]: readonly Line[],
  { atMs }: ClusterOverview,
  columns: number,
): readonly Line[] {
  const time = formatRecentTime(atMs, atMs);
  const hasRoom = textOfLine(first).length + 2 + time.length <= columns;
  return [hasRoom ? justified(first, time, columns) : first, ...others];
}

/** Texts from the nodes must not move the cursor. */
function harmless(spans: Line): Line {
  return spans.map(({ text, style }) => span(escapeControlCharacters(text), style));
}

const ACTION_WORDS: Readonly<
  Record<ActionRequest['action'], (node: string) => readonly [asked: string, running: string]>
> = {
  stop: (node) => [`Stop ${node}?`, `Stopping ${node}...`],
  start: (node) => [`Start ${node}?`, `Starting ${node}...`],
  kill: (node) => [`Kill ${node}?`, `Killing ${node}...`],
  transfer: (node) => [`Transfer leadership to ${node}?`, `Transferring leadership to ${node}...`],
};

/** The last line of the screen: `notice`, or `keys` if there is no notice. */
function statusLine(
  state: TopState,
  overview: ClusterOverview,
): { readonly notice: Line | undefined; readonly keys: Line } {
  const actions = state.mayAct ? ['S stop', 'R start', 'K kill', 'T transfer leadership'] : [];
  // On a low screen, they have no line of their own.
  const hidden = state.size.rows < HIGH_ROWS_MIN ? (hiddenProblems(overview, state.size) ?? 0) : 0;
  const keys = [
    ...(hidden === 0 ? [] : [`! ${pluralize(hidden, 'more problem')}`]),
    '? help',
    'q quit',
    'Enter details',
    'l output',
    'i log',
    ...actions,
    '/ filter',
    's sort',
    'p freeze',
  ];
  const [fitting = []] = wrapPieces(
    keys.map((text) => span(text, 'dim')),
    state.size.columns,
  );
  return { notice: noticeOf(state, overview.atMs), keys: fitting };
}

function noticeOf(state: TopState, atMs: number): Line | undefined {
  const { request, message, isPaused, filter, isTyping } = state;
  if (isTyping)
    return [span('/', 'bold'), span(`${filter}_`), span('   Enter keeps it, Esc shows all', 'dim')];
  if (request !== undefined) {
    const [asked, running] = ACTION_WORDS[request.action](request.node);
    return request.phase === 'asked' ? line(`${asked} y/n`, 'bold') : line(running, 'note');
  }
  if (message !== undefined) return line(message.text, message.isFailure ? 'fatal' : 'note');
  const frozen = isPaused ? `Frozen at ${formatRecentTime(atMs, atMs)}: p goes on` : '';
  const filtered = filter === '' ? '' : `Only ${JSON.stringify(filter)}: Esc shows all`;
  const text = [frozen, filtered].filter((part) => part !== '').join('   ');
  return text === '' ? undefined : line(text, 'note');
}
