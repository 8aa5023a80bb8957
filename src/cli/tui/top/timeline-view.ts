// Renders the timeline of `raft top`. Each node has a lane: one line that shows its phase (leader, follower, down, …)
// over time. Charts of write rate and commit latency share the time axis. An overview is the status of all nodes at
// one point in time.

import { formatRecentTime } from '../../../lib/sys/format-time.ts';
import { formatCount, formatDuration } from '../../../lib/text/format.ts';
import { getNodeLabel } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview, NodeOverview } from '../../../operate/health/overview.ts';
import { computePhaseCells, computeThroughputCells, type TimeGrid } from '../../../operate/monitor/timeline/cells.ts';
import type { Phase } from '../../../operate/monitor/timeline/phase.ts';
import type { Timeline } from '../../../operate/monitor/timeline/timeline.ts';
import { fitLine, highlightSelected, type Line, type Span, type Style, span, truncateLine } from '../screen/line.ts';
import { measureText } from '../screen/text-width.ts';

/** Styles such as `kind` and `crc` only pick a colour. The symbols differ, so that lanes are readable without it. */
const PHASE_APPEARANCE: Readonly<Record<Phase, readonly [symbol: string, label: string, style: Style]>> = {
  leader: ['█', 'leader', 'kind'],
  follower: ['─', 'follower', 'dim'],
  // The node runs, but is neither the leader nor following it.
  'no-contact': ['░', 'no contact', 'note'],
  down: ['x', 'down', 'fatal'],
  paused: ['=', 'paused', 'crc'],
  // The node does not respond, but may be running.
  silent: ['?', 'no answer', 'fatal'],
  starting: ['.', 'starting', 'note'],
};

const PHASES = Object.keys(PHASE_APPEARANCE) as readonly Phase[];

/** The possible time spans of one cell (one terminal column of a lane). A "scale" is a position in this list. */
const SECONDS_PER_CELL = [1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1_200, 1_800, 3_600, 7_200];

const MARKER_WIDTH = 2;
const VALUE_WIDTH = '340 ms'.length;

export interface TimelineSize {
  readonly columns: number;
  readonly rows: number;
  /** The height of each chart. */
  readonly chartRows: number;
}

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

/** Renders the lanes and charts. If rows are scarce, drops the legend, the two charts, then some nodes. */
export function renderTimeline(input: TimelineInput, { columns, rows, chartRows }: TimelineSize): readonly Line[] {
  const { overview, timeline, nodes, zoom } = input;
  const labelWidth = computeLabelWidth(overview);
  const gutterWidth = computeGutterWidth(overview);
  const cellCount = columns - gutterWidth;
  if (rows < 2 || nodes.length === 0 || cellCount < 1) return [];
  const grid = buildGrid(overview, timeline, cellCount, zoom);
  const visibleNodes = selectVisibleNodes(nodes, input.selectedUrl, rows - 1);
  const lanes = visibleNodes.map((node) => {
    const periods = timeline.lanes.find(({ url, id }) =>
      node.id === null ? url === node.url : id === node.id,
    )?.periods;
    return { node, phases: computePhaseCells(periods ?? [], grid) };
  });
  const rowsBelowLanes = rows - 1 - lanes.length;
  const throughput = computeThroughputCells(timeline.steps, grid);
  const writeRate = formatCount(overview.history.writesPerSecond.at(-1) ?? null);
  const commitLatency = formatDuration(overview.history.commitP99Ms.at(-1) ?? null, 'compact');
  const renderChart = (label: string, currentValue: string, metric: 'writesPerSecond' | 'commitP99Ms') => {
    const values = throughput.map((cell) => cell[metric]);
    return renderSparkline(values, { columns: cellCount, rows: chartRows }).map((bars, i): Line => {
      // The label and the current value go on the bottom row of the chart.
      const gutterText = i === chartRows - 1 ? `${label.padEnd(labelWidth)} ${currentValue.padStart(VALUE_WIDTH)}` : '';
      return [span(`${' '.repeat(MARKER_WIDTH)}${gutterText}`.padEnd(gutterWidth)), span(bars, 'term')];
    });
  };
  // If some nodes do not fit, say so instead of showing the duration of a column.
  const axisLabel =
    lanes.length < nodes.length
      ? `${lanes.length} of ${nodes.length} nodes`
      : `${formatDuration(grid.cellMs, 'compact')} a column`;
  const visiblePhases = new Set(lanes.flatMap(({ phases }) => phases));
  return [
    ...lanes.map(({ node, phases }): Line => {
      const isSelected = node.url === input.selectedUrl;
      const name = span(getNodeLabel(node), 'bold');
      const marker = (isSelected ? '>' : '').padEnd(MARKER_WIDTH);
      return [
        ...fitLine([span(marker), isSelected ? highlightSelected(name) : name], gutterWidth),
        ...renderLane(phases),
      ];
    }),
    ...(rowsBelowLanes < chartRows ? [] : renderChart('writes/s', writeRate, 'writesPerSecond')),
    ...(rowsBelowLanes < 2 * chartRows ? [] : renderChart('commit p99', commitLatency, 'commitP99Ms')),
    [span(`  ${axisLabel}`.padEnd(gutterWidth), 'dim'), span(formatTimeAxis(grid, overview), 'dim')],
    ...(rowsBelowLanes > 2 * chartRows ? [renderLegend(visiblePhases, columns)] : []),
  ];
}

function computeLabelWidth({ nodes }: ClusterOverview): number {
  return Math.max('commit p99'.length, ...nodes.map((node) => measureText(getNodeLabel(node))));
}

/** Computes the width of the gutter, the area to the left of the lanes: marker, label, current value and two spaces. */
function computeGutterWidth(overview: ClusterOverview): number {
  return MARKER_WIDTH + computeLabelWidth(overview) + VALUE_WIDTH + 2;
}

/** Counts the rows of a complete timeline: the lanes, two charts of one row each, the time axis and the legend. */
export function countTimelineRows(nodeCount: number): number {
  return nodeCount + 4;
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
  const fittingScale = findFittingScale(overview, timeline, columns - computeGutterWidth(overview));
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

function buildGrid(overview: ClusterOverview, timeline: TimelineStart, cellCount: number, zoom: number): TimeGrid {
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

function renderLegend(visiblePhases: ReadonlySet<Phase | undefined>, columns: number): Line {
  const pieces = PHASES.filter((phase) => visiblePhases.has(phase)).flatMap((phase) => {
    const [symbol, label, style] = PHASE_APPEARANCE[phase];
    return [span(`${symbol.repeat(2)} `, style), span(`${label}   `, 'dim')];
  });
  return truncateLine([span(' '.repeat(MARKER_WIDTH)), ...pieces], columns);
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
  const axisMax = roundUpAxisMax(Math.max(0, ...shown.map((value) => value ?? 0)));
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

/** Rounds up to 1, 2, 5, 10, 20, 50 and so on. An axis that ended at the exact maximum would change every second. */
function roundUpAxisMax(value: number): number {
  if (value === 0) return 1;
  const power = 10 ** Math.floor(Math.log10(value));
  return ([1, 2, 5].find((step) => value <= step * power) ?? 10) * power;
}
