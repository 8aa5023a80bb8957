// Renders the timeline of `raft top`. Each node has a lane: one line that shows its phase (leader, follower, down, …)
// over time. Charts of write rate and commit latency share the time axis. An overview is the status of all nodes at
// one point in time.

import { formatRecentTime } from '../../../lib/sys/format-time.ts';
import { formatCount, formatDuration } from '../../../lib/text/format.ts';
import { getNodeLabel } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview, NodeOverview } from '../../../operate/health/overview.ts';
import {
  computePhaseCells,
  computeThroughputCells,
  HISTORY_SECONDS,
  type TimeGrid,
} from '../../../operate/monitor/timeline/cells.ts';
import { classifyPhase, type Phase } from '../../../operate/monitor/timeline/phase.ts';
import { Timeline } from '../../../operate/monitor/timeline/timeline.ts';
import { fitLine, type Line, type Span, type Style, span, type TerminalSize, truncateLine } from '../screen/line.ts';
import { measureText } from '../screen/text-width.ts';

/** The style `kind` only picks a colour. The symbols differ, so that lanes are readable without it. */
const PHASE_APPEARANCE: Readonly<Record<Phase, readonly [symbol: string, label: string, style: Style]>> = {
  leader: ['█', 'leader', 'kind'],
  follower: ['─', 'follower', 'dim'],
  // The node runs, but is neither the leader nor following it.
  'no-contact': ['░', 'no contact', 'note'],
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

/** The width to the right of the lanes and charts, for the current phase or value. */
const CURRENT_WIDTH = ' no contact'.length;

const CHARTS = {
  writesPerSecond: { label: 'writes', style: 'index', format: (value: number | null) => `${formatCount(value)}/s` },
  commitP99Ms: { label: 'p99', style: 'term', format: (value: number | null) => formatDuration(value, 'compact') },
} as const;

export interface TimelineInput {
  readonly overview: ClusterOverview;
  readonly timeline: Timeline;
  /** The nodes to show, in the order of the table. */
  readonly nodes: readonly NodeOverview[];
  readonly selectedUrl?: string | undefined;
  /** An offset from the scale that just fits the whole history. Positive values zoom out; negative values zoom in. */
  readonly zoom: number;
}

const BAR_GLYPHS = ' ▁▂▃▄▅▆▇█';
const BAR_STEPS_PER_ROW = BAR_GLYPHS.length - 1;

/** Builds a timeline from a single overview, with only the history that the nodes themselves report. */
export function buildInitialTimeline(overview: ClusterOverview): Timeline {
  const timeline = new Timeline({ intervalMs: 1_000 });
  timeline.add(overview);
  return timeline;
}

/** Renders the lanes for a panel of `size`, with the time that they cover and their legend. */
export function renderLanes(input: TimelineInput, { columns, rows }: TerminalSize) {
  const grid = buildScreenGrid(input, columns);
  const lanes = listLanes({ ...input, nodes: selectVisibleNodes(input.nodes, input.selectedUrl, rows) }, grid);
  const lines = lanes.map(({ node, phases }): Line => {
    const isSelected = node.url === input.selectedUrl;
    const label = [span(isSelected ? '> ' : '  '), span(getNodeLabel(node), isSelected ? 'selected' : 'bold')];
    const phase = classifyPhase(node, input.overview);
    const [, current, style] = PHASE_APPEARANCE[phase];
    // The last column is empty until half of its time has passed, and would blink.
    const lane = renderLane(phases.with(-1, phases.at(-1) ?? phase));
    return [...fitLine(label, computeGutterWidth(input.overview)), ...lane, span(` ${current}`, style)];
  });
  // The lanes of leader and followers explain themselves, by the word beside them.
  const legend = renderLegend(
    lanes,
    PHASES.filter((phase) => phase !== 'leader' && phase !== 'follower'),
  );
  const seconds = Math.round((grid.cellMs * grid.count) / 1000);
  return {
    lines,
    period: `last ${seconds < 300 ? `${seconds} s` : formatDuration(seconds * 1000, 'compact')}`,
    legend,
  };
}

/** Renders a chart on the time axis of the lanes. A tall chart also shows the top of its scale. */
export function renderChart(
  input: TimelineInput,
  metric: keyof typeof CHARTS,
  { columns, rows }: TerminalSize,
): readonly Line[] {
  const { label, style, format } = CHARTS[metric];
  const grid = buildScreenGrid(input, columns);
  const values = computeThroughputCells(input.timeline.steps, grid).map((cell) => cell[metric]);
  return renderSparkline(values, { columns: grid.count, rows }).map((bars, i) => {
    const gutterText = i === rows - 1 ? `  ${label}` : i === 0 && rows > 2 ? format(findAxisMax(values)) : '';
    const current = i === rows - 1 ? ` ${format(input.overview.history[metric].at(-1) ?? null)}` : '';
    return [
      span(gutterText.padEnd(computeGutterWidth(input.overview)), 'dim'),
      span(bars, style),
      span(current, 'bold'),
    ];
  });
}

/** Renders the lanes, charts, time axis and legend of the plain text output. */
export function renderTextTimeline(input: TimelineInput, columns: number): readonly Line[] {
  const { overview, timeline, nodes } = input;
  const labelWidth = Math.max('commit p99'.length, ...nodes.map((node) => measureText(getNodeLabel(node))));
  const gutterWidth = MARKER_WIDTH + labelWidth + ' 340 ms '.length;
  if (nodes.length === 0 || columns <= gutterWidth) return [];
  const grid = buildGrid(input, columns - gutterWidth);
  const lanes = listLanes(input, grid);
  const cells = computeThroughputCells(timeline.steps, grid);
  const renderRow = (label: string, rest: Line) => [
    span(`  ${label}${' '.repeat(Math.max(0, gutterWidth - MARKER_WIDTH - measureText(label)))}`),
    ...rest,
  ];
  const renderChartRow = (label: string, value: string, metric: keyof typeof CHARTS) => {
    const bars = renderSparkline(
      cells.map((cell) => cell[metric]),
      { columns: grid.count, rows: 1 },
    );
    return renderRow(`${label.padEnd(labelWidth)} ${value.padStart('340 ms'.length)}`, [span(bars.join(''))]);
  };
  return [
    ...lanes.map(({ node, phases }) => renderRow(getNodeLabel(node), renderLane(phases))),
    renderChartRow('writes/s', formatCount(overview.history.writesPerSecond.at(-1) ?? null), 'writesPerSecond'),
    renderChartRow('commit p99', formatDuration(overview.history.commitP99Ms.at(-1) ?? null, 'compact'), 'commitP99Ms'),
    renderRow(`${formatDuration(grid.cellMs, 'compact')} a column`, [span(formatTimeAxis(grid, overview))]),
    truncateLine([span('  '), ...renderLegend(lanes), span('   ')], columns),
  ];
}

function listLanes({ nodes, timeline }: TimelineInput, grid: TimeGrid) {
  return nodes.map((node) => {
    const lane = timeline.lanes.find(({ url, id }) => (node.id === null ? url === node.url : id === node.id));
    return { node, phases: computePhaseCells(lane?.periods ?? [], grid) };
  });
}

/** Computes the width to the left of the lanes: marker, name and a space. */
function computeGutterWidth({ nodes }: ClusterOverview): number {
  return MARKER_WIDTH + Math.max('writes'.length, ...nodes.map((node) => measureText(getNodeLabel(node)))) + 1;
}

function countCells(overview: ClusterOverview, columns: number): number {
  return Math.max(1, columns - computeGutterWidth(overview) - CURRENT_WIDTH);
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

/** Unless the user has zoomed, stretches a short history over the whole width. */
function buildScreenGrid(input: TimelineInput, columns: number): TimeGrid {
  const { overview, timeline, zoom } = input;
  const { atMs } = overview;
  const grid = buildGrid(input, countCells(overview, columns));
  const lanesFromMs = Math.min(atMs - 1000, ...timeline.lanes.map(({ periods }) => periods[0]?.fromMs ?? atMs));
  const chartsFromMs = (timeline.firstOverviewAtMs ?? atMs) - HISTORY_SECONDS * 1000;
  const cellMs = (atMs - Math.max(lanesFromMs, chartsFromMs)) / grid.count;
  return zoom === 0 && cellMs > 0 && cellMs < grid.cellMs ? { ...grid, toMs: atMs, cellMs } : grid;
}

function buildGrid({ overview, timeline, zoom }: TimelineInput, cellCount: number): TimeGrid {
  const { atMs } = overview;
  const scale = clampScale(findFittingScale(overview, timeline, cellCount) + zoom);
  const cellMs = (SECONDS_PER_CELL[scale] ?? 1) * 1000;
  // Align to a column boundary, so that past columns do not flicker as time advances.
  return { toMs: Math.ceil(atMs / cellMs) * cellMs, cellMs, count: cellCount };
}

/** Renders one lane. Adjacent cells of the same phase are merged into one span. */
function renderLane(phases: readonly (Phase | undefined)[]): readonly Span[] {
  const pieces: Span[] = [];
  for (const phase of phases) {
    const [symbol, , style] = phase === undefined ? ([' ', '', 'plain'] as const) : PHASE_APPEARANCE[phase];
    const last = pieces.at(-1);
    if (last?.style === style && last.text.startsWith(symbol))
      pieces[pieces.length - 1] = span(last.text + symbol, style);
    else pieces.push(span(symbol, style));
  }
  return pieces;
}

/** Formats the times of the first and the last column, or only the last if both do not fit. */
function formatTimeAxis({ toMs, cellMs, count: cellCount }: TimeGrid, { atMs }: ClusterOverview): string {
  const firstTimeText = formatRecentTime(toMs - cellCount * cellMs, atMs);
  const lastTimeText = formatRecentTime(atMs, atMs);
  return firstTimeText.length + lastTimeText.length < cellCount
    ? firstTimeText.padEnd(cellCount - lastTimeText.length) + lastTimeText
    : lastTimeText.padStart(cellCount);
}

function renderLegend(lanes: ReturnType<typeof listLanes>, explained = PHASES): Line {
  return explained
    .filter((phase) => lanes.some(({ phases }) => phases.includes(phase)))
    .flatMap((phase, i) => {
      const [symbol, label, style] = PHASE_APPEARANCE[phase];
      return [span(`${i === 0 ? '' : '   '}${symbol.repeat(2)} `, style), span(label, 'dim')];
    });
}

/**
 * Renders the last `columns` values as a bar chart that is `rows` lines high, newest on the right. Zero gets the
 * lowest bar and any positive value a higher one, so that an outage stands out. Unknown values get no bar.
 */
export function renderSparkline(
  values: readonly (number | null)[],
  { columns, rows }: { readonly columns: number; readonly rows: number },
): readonly string[] {
  const shown = columns > 0 ? values.slice(-columns) : [];
  const axisMax = findAxisMax(shown);
  const heights = shown.map((value) =>
    value === null ? 0 : 1 + Math.ceil((value / axisMax) * (rows * BAR_STEPS_PER_ROW - 1)),
  );
  return Array.from({ length: rows }, (_, row) => {
    const stepsBelow = (rows - 1 - row) * BAR_STEPS_PER_ROW;
    return heights
      .map((height) => getBarCharacter(height - stepsBelow))
      .join('')
      .padStart(columns);
  });
}

function getBarCharacter(eighths: number): string {
  return BAR_GLYPHS[Math.max(0, Math.min(eighths, BAR_STEPS_PER_ROW))] ?? ' ';
}

/** Rounds the maximum up to 1, 2, 5, 10, 20, 50 and so on. An axis that ended at the exact maximum would change every second. */
function findAxisMax(values: readonly (number | null)[]): number {
  const value = Math.max(0, ...values.map((each) => each ?? 0));
  if (value === 0) return 1;
  const power = 10 ** Math.floor(Math.log10(value));
  return ([1, 2, 5].find((step) => value <= step * power) ?? 10) * power;
}
