// Renders the timeline of `raft top`. Each node has a lane: one line that shows its phase (leader, follower, down, …)
// over time. Charts of write rate and commit latency share the time axis. An overview is the status of all nodes at
// one point in time.

import { formatRecentTime } from '../../../lib/sys/format-time.ts';
import { formatCount, formatDuration } from '../../../lib/text/format.ts';
import { getNodeLabel, hasLeftCluster, isRetired } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview, NodeOverview } from '../../../operate/health/overview.ts';
import {
  computePeakCells,
  computePhaseCells,
  computeThroughputCells,
  HISTORY_SECONDS,
  type TimeGrid,
} from '../../../operate/monitor/timeline/cells.ts';
import { classifyPhase, type Phase } from '../../../operate/monitor/timeline/phase.ts';
import { Timeline } from '../../../operate/monitor/timeline/timeline.ts';
import { isOutagePhase } from '../../../operate/recording/failures.ts';
import { fitLine, type Line, measureLine, type Span, type Style, span, type TerminalSize } from '../screen/line.ts';
import { measureText } from '../screen/text-width.ts';
import { findAxisMax, renderAreaChart, renderSparkline, renderTimeTicks } from './chart.ts';

/** The style `kind` only picks a colour. The symbols differ, so that lanes are readable without it. */
const PHASE_APPEARANCE: Readonly<Record<Phase, readonly [symbol: string, label: string, style: Style]>> = {
  follower: ['─', 'follower', 'dim'],
  leader: ['■', 'leader', 'kind'],
  // The node runs, but is neither the leader nor following it.
  'no-contact': ['~', 'no contact', 'note'],
  down: ['x', 'down', 'fatal'],
  paused: ['=', 'paused', 'fatal'],
  // The node does not respond, but may be running.
  silent: ['?', 'no answer', 'fatal'],
  starting: ['.', 'starting', 'note'],
};

const PHASES = Object.keys(PHASE_APPEARANCE) as readonly Phase[];

/** The possible time spans of one cell (one terminal column of a lane). A "scale" is a position in this list. */
const SECONDS_PER_CELL = [1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1_200, 1_800, 3_600, 7_200];

const MARKER_WIDTH = 2;

/** The part of the lanes' top border that the legend must leave free. */
const TITLE_WIDTH = 'Timeline ── '.length;

/** The narrowest plain-text timeline, which still has room for the times at both ends. */
const TEXT_CELLS_MIN = '14:02:12 14:03:12'.length;

/** The width to the left of a chart, for its scale. */
export const SCALE_WIDTH = '500 ms │'.length;

const formatLatency = (ms: number | null) => formatDuration(ms, 'compact');

/** `palette` names the styles that colour a chart. */
const CHARTS = {
  writesPerSecond: { title: 'Writes/s', palette: 'rate', format: formatCount },
  commitP99Ms: { title: 'Commit p99', palette: 'latency', format: formatLatency },
  lagMs: { title: 'Delay', palette: 'latency', format: formatLatency },
  diskP99Ms: { title: 'Disk write p99', palette: 'latency', format: formatLatency },
} as const;

type ChartMetric = keyof ClusterOverview['history'];

export interface TimelineInput {
  readonly overview: ClusterOverview;
  readonly timeline: Timeline;
  /** The nodes to show, in the order of the table. */
  readonly nodes: readonly NodeOverview[];
  readonly selectedUrl?: string | undefined;
  /** An offset from the scale that just fits the whole history. Positive values zoom out; negative values zoom in. */
  readonly zoom: number;
}

/** Builds a timeline from a single overview, with only the history that the nodes themselves report. */
export function buildInitialTimeline(overview: ClusterOverview): Timeline {
  const timeline = new Timeline({ intervalMs: 1_000 });
  timeline.add(overview);
  return timeline;
}

/** Renders the lanes for a panel of `size`. Spare rows get the legend, and `legendOverflow` is the rest of it. */
export function renderLanes(input: TimelineInput, grid: TimeGrid, { columns, rows }: TerminalSize) {
  const lanes = listLanes({ ...input, nodes: selectVisibleNodes(input.nodes, input.selectedUrl, rows) }, grid);
  const lines = lanes.map((lane): Line => {
    const { node } = lane;
    const isSelected = node.url === input.selectedUrl;
    const style = isSelected ? 'selected' : isRetired(node) ? 'dim' : 'bold';
    const label = [span(isSelected ? '> ' : '  '), span(getNodeLabel(node), style)];
    return [...fitLine(label, columns - grid.count), ...renderLane(lane)];
  });
  const spareRows = rows - lines.length;
  // Without a spare row, the title has the only legend. The failures come last, so they are the ones that fit.
  if (spareRows <= 0) return { lines, legendOverflow: renderLegend(lanes, columns - TITLE_WIDTH)[1] };
  const [first, second] = renderLegend(lanes, columns);
  if (spareRows === 1) return { lines: [...lines, second], legendOverflow: first };
  const blanks = Array.from({ length: spareRows - 2 }, () => []);
  return { lines: [...lines, ...blanks, first, second], legendOverflow: [] };
}

/** Prepares a chart of `count` columns, beside its scale, that covers the same time as the lanes' `grid`. */
export function buildChart(input: TimelineInput, metric: ChartMetric, grid: TimeGrid, count: number) {
  const { title, format } = CHARTS[metric];
  const cellMs = (grid.cellMs * grid.count) / count;
  const dotGrid = { toMs: grid.toMs, cellMs: cellMs / 2, count: 2 * count };
  const values = computeThroughputCells(input.timeline.steps, dotGrid).map((cell) => cell[metric]);
  const render = (size: TerminalSize) => renderChart(values, metric, size);
  return { title, current: format(input.overview.history[metric].at(-1) ?? null), grid: { cellMs, count }, render };
}

/** Renders the charts of a node's lag and disk latency side by side. `rows` excludes their titles and time axes. */
export function renderNodeCharts(
  input: TimelineInput,
  node: NodeOverview,
  { columns, rows }: TerminalSize,
): readonly Line[] {
  const grid = buildScreenGrid(input, columns);
  const width = Math.floor(columns / 2);
  const count = Math.max(1, width - SCALE_WIDTH - 1);
  const cellMs = (grid.cellMs * grid.count) / count;
  const dotGrid = { toMs: grid.toMs, cellMs: cellMs / 2, count: 2 * count };
  const [left = [], right = []] = (['lagMs', 'diskP99Ms'] as const).map((metric) => {
    const values = computePeakCells(input.timeline.getDelays(node), metric, dotGrid);
    const axis = [span(renderTimeTicks({ cellMs, count }, width - 1), 'dim')];
    return [[span(CHARTS[metric].title, 'bold')], ...renderChart(values, metric, { columns: width - 1, rows }), axis];
  });
  return left.map((row, i) => [...fitLine(row, width), ...(right[i] ?? [])]);
}

function renderChart(values: readonly (number | null)[], metric: keyof typeof CHARTS, { columns, rows }: TerminalSize) {
  const { palette, format } = CHARTS[metric];
  const axisMax = findAxisMax(values);
  return renderAreaChart(values, rows).map((dots, i): Line => {
    const isMiddle = rows >= 5 && i === Math.floor(rows / 2);
    const label = i === 0 ? format(axisMax) : isMiddle ? format(axisMax / 2) : i === rows - 1 ? '0' : '';
    const shade = i + 1 <= rows / 3 ? 'high' : i + 1 <= (2 * rows) / 3 ? 'middle' : 'low';
    return [span(`${label} │`.padStart(columns - dots.length), 'dim'), span(dots, `${palette}-${shade}`)];
  });
}

/** Renders the lanes, charts, time axis and legend of the plain text output. */
export function renderTextTimeline(input: TimelineInput, columns: number): readonly Line[] {
  const { overview, timeline, nodes } = input;
  const labelWidth = Math.max('commit p99'.length, ...nodes.map((node) => measureText(getNodeLabel(node))));
  const gutterWidth = MARKER_WIDTH + labelWidth + ' 340 ms '.length;
  if (nodes.length === 0 || columns <= gutterWidth) return [];
  const fullGrid = buildGrid(input, columns - gutterWidth);
  // Leave out the time before anything is known, so that the lanes of a young cluster stand beside their names.
  const startsMs = [timeline.steps, ...timeline.lanes.map(({ periods }) => periods)].flatMap(
    (all) => all[0]?.fromMs ?? [],
  );
  const knownCells = Math.ceil((fullGrid.toMs - Math.min(overview.atMs, ...startsMs)) / fullGrid.cellMs);
  const grid = { ...fullGrid, count: Math.min(fullGrid.count, Math.max(TEXT_CELLS_MIN, knownCells)) };
  const lanes = listLanes(input, grid);
  const cells = computeThroughputCells(timeline.steps, grid);
  const renderRow = (label: string, rest: Line) => [
    span(`  ${label}${' '.repeat(Math.max(0, gutterWidth - MARKER_WIDTH - measureText(label)))}`),
    ...rest,
  ];
  const { traffic } = overview;
  const formatLabel = (label: string, value: string) =>
    `${label.padEnd(labelWidth)} ${value.padStart('340 ms'.length)}`;
  const renderChartRow = (label: string, metric: ChartMetric) => {
    const value = CHARTS[metric].format(overview.history[metric].at(-1) ?? null);
    const bars = renderSparkline(cells.map((cell) => cell[metric]));
    return renderRow(formatLabel(label, value), [span(bars)]);
  };
  return [
    ...lanes.map((lane) => renderRow(getNodeLabel(lane.node), renderLane(lane))),
    ...(traffic ? [renderRow(formatLabel('reads/s', formatCount(traffic.readsPerSecond)), [])] : []),
    renderChartRow('writes/s', 'writesPerSecond'),
    renderChartRow('commit p99', 'commitP99Ms'),
    renderRow(`${formatDuration(grid.cellMs, 'compact')} per column`, [span(formatTimeAxis(grid, overview))]),
    ...renderLegend(lanes, columns - MARKER_WIDTH).flatMap((row) => (row.length === 0 ? [] : [[span('  '), ...row]])),
  ];
}

function listLanes({ nodes, overview, timeline }: TimelineInput, grid: TimeGrid) {
  return nodes.map((node) => {
    const lane = timeline.lanes.find(({ url, id }) => (node.id === null ? url === node.url : id === node.id));
    const phases = computePhaseCells(lane?.periods ?? [], grid);
    // The last column is empty until half of its time has passed, and would blink.
    const currentPhase = hasLeftCluster(node) ? undefined : classifyPhase(node, overview);
    return { node, phases: phases.with(-1, phases.at(-1) ?? currentPhase) };
  });
}

/** Returns the columns that are left after marker, name and a space, or after the scale of a chart below. */
function countCells({ nodes }: ClusterOverview, columns: number): number {
  const labelWidths = nodes.map((node) => MARKER_WIDTH + measureText(getNodeLabel(node)) + 1);
  return Math.max(1, columns - Math.max(SCALE_WIDTH, ...labelWidths));
}

/** Returns as many consecutive nodes as fit in `rows`, including the one at `url`. */
export function selectVisibleNodes(
  nodes: readonly NodeOverview[],
  url: string | undefined,
  rows: number,
): readonly NodeOverview[] {
  const selectedIndex = nodes.findIndex((node) => node.url === url);
  const top = Math.max(0, selectedIndex - rows + 1);
  return nodes.slice(top, top + rows);
}

/** Returns the zoom changed by `steps`. Steps beyond the finest or coarsest scale are ignored. */
export function adjustZoom(
  steps: number,
  { overview, timeline, zoom }: Pick<TimelineInput, 'overview' | 'zoom'> & { readonly timeline: TimelineStart },
  columns: number,
): number {
  const fittingScale = findFittingScale(overview, timeline, countCells(overview, columns));
  return clampScale(clampScale(fittingScale + zoom) + steps) - fittingScale;
}

type TimelineStart = Pick<Timeline, 'firstOverviewAtMs'>;

/** Returns the finest scale at which the time since the first overview fits in `cellCount` columns. */
function findFittingScale(
  { atMs }: ClusterOverview,
  { firstOverviewAtMs = atMs }: TimelineStart,
  cellCount: number,
): number {
  const fitting = SECONDS_PER_CELL.findIndex((seconds) => atMs - firstOverviewAtMs <= seconds * 1000 * (cellCount - 1));
  return fitting === -1 ? SECONDS_PER_CELL.length - 1 : fitting;
}

function clampScale(scale: number): number {
  return Math.max(0, Math.min(scale, SECONDS_PER_CELL.length - 1));
}

/** Unless the user has zoomed, stretches a short history over the whole width, and shows at least its last minute. */
export function buildScreenGrid(input: TimelineInput, columns: number): TimeGrid {
  const { overview, timeline, zoom } = input;
  const { atMs } = overview;
  const grid = buildGrid(input, countCells(overview, columns));
  const lanesFromMs = Math.min(atMs - 1000, ...timeline.lanes.map(({ periods }) => periods[0]?.fromMs ?? atMs));
  const chartsFromMs = (timeline.firstOverviewAtMs ?? atMs) - HISTORY_SECONDS * 1000;
  const spanMsMax = Math.max(grid.cellMs * grid.count, HISTORY_SECONDS * 1000);
  const cellMs = Math.min(atMs - Math.max(lanesFromMs, chartsFromMs), spanMsMax) / grid.count;
  return zoom === 0 && cellMs > 0 && cellMs !== grid.cellMs ? { ...grid, toMs: atMs, cellMs } : grid;
}

function buildGrid({ overview, timeline, zoom }: TimelineInput, cellCount: number): TimeGrid {
  const { atMs } = overview;
  const scale = clampScale(findFittingScale(overview, timeline, cellCount) + zoom);
  const cellMs = (SECONDS_PER_CELL[scale] ?? 1) * 1000;
  // Align to a column boundary, so that past columns do not flicker as time advances.
  return { toMs: Math.ceil(atMs / cellMs) * cellMs, cellMs, count: cellCount };
}

/** Renders one lane. Adjacent cells of the same phase are merged into one span. */
function renderLane({ node, phases }: ReturnType<typeof listLanes>[number]): readonly Span[] {
  const pieces: Span[] = [];
  const lastChange = phases.findLastIndex((phase) => phase !== phases.at(-1));
  for (const [i, phase] of phases.entries()) {
    const symbol = phase === undefined ? ' ' : PHASE_APPEARANCE[phase][0];
    const style = phase === undefined || isRetired(node) ? 'dim' : getPhaseStyle(phase, /* isCurrent */ i > lastChange);
    const last = pieces.at(-1);
    if (last?.style === style && last.text.startsWith(symbol))
      pieces[pieces.length - 1] = span(last.text + symbol, style);
    else pieces.push(span(symbol, style));
  }
  return pieces;
}

/** Trouble that is over loses its colour. */
function getPhaseStyle(phase: Phase, isCurrent: boolean): Style {
  return isCurrent || !isOutagePhase(phase) ? PHASE_APPEARANCE[phase][2] : 'plain';
}

/** Formats the times of the first and the last column, or only the last if both do not fit. */
function formatTimeAxis({ toMs, cellMs, count: cellCount }: TimeGrid, { atMs }: ClusterOverview): string {
  const firstTimeText = formatRecentTime(toMs - cellCount * cellMs, atMs);
  const lastTimeText = formatRecentTime(atMs, atMs);
  return firstTimeText.length + lastTimeText.length < cellCount
    ? firstTimeText.padEnd(cellCount - lastTimeText.length) + lastTimeText
    : lastTimeText.padStart(cellCount);
}

/** Explains the symbols in the lanes. The second line has as many as fit in `columns`, and the first has the rest. */
function renderLegend(lanes: ReturnType<typeof listLanes>, columns: number): readonly [Line, Line] {
  const items = PHASES.filter((phase) => lanes.some(({ phases }) => phases.includes(phase))).map((phase) => {
    const [symbol, label] = PHASE_APPEARANCE[phase];
    const isCurrent = lanes.some(({ node, phases }) => phases.at(-1) === phase && !isRetired(node));
    return [span(symbol, getPhaseStyle(phase, isCurrent)), span(` ${label}`, 'dim'), span('  ')];
  });
  const split = items.findIndex((_, i) => measureLine(items.slice(i).flat().slice(0, -1)) <= columns);
  return [items.slice(0, split).flat().slice(0, -1), items.slice(split).flat().slice(0, -1)];
}
