import { formatRecentTime } from '../../../lib/sys/time-text.ts';
import { formatCount, formatDuration } from '../../../lib/text/format.ts';
import { getNodeLabel } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview, NodeOverview } from '../../../operate/health/overview.ts';
import {
  computePhaseCells,
  computeThroughputCells,
  type TimeGrid,
} from '../../../operate/monitor/timeline/cells.ts';
import type { Phase } from '../../../operate/monitor/timeline/phase.ts';
import type { Timeline } from '../../../operate/monitor/timeline/timeline.ts';
import { cutLine, fittedLine, type Line, type Span, type Style, selected, span } from '../screen/line.ts';
import { textWidth } from '../screen/width.ts';
import { sparkline } from './sparkline.ts';

/** How a phase looks. The signs differ, so that the lanes can be read without colours. */
const LOOKS: Readonly<Record<Phase, readonly [sign: string, words: string, style: Style]>> = {
  leader: ['█', 'leader', 'kind'],
  follower: ['─', 'follower', 'dim'],
  'no-contact': ['░', 'no contact', 'note'],
  down: ['x', 'down', 'fatal'],
  paused: ['=', 'paused', 'crc'],
  silent: ['?', 'no answer', 'fatal'],
  starting: ['.', 'starting', 'note'],
};

const PHASES = Object.keys(LOOKS) as readonly Phase[];

/** How much time a column can have, in seconds. */
const COLUMN_SECONDS = [1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1_200, 1_800, 3_600, 7_200];

const MARKER_COLUMNS = 2;
const VALUE_COLUMNS = '340 ms'.length;

export interface LanesRoom {
  readonly columns: number;
  readonly rows: number;
  /** The height of the bars, if there is more than enough room. */
  readonly barRows: number;
}

export interface LanesView {
  readonly overview: ClusterOverview;
  readonly timeline: Timeline;
  /** In the order of the table. */
  readonly nodes: readonly NodeOverview[];
  /** The address of the selected node. */
  readonly selected?: string | undefined;
  /** How much longer the columns are than without zoom, in steps. */
  readonly zoom: number;
}

/**
 * What each node did until now, with the writes and their latency below. A low screen gives up the signs first, then the latency,
 * the writes, and some of the nodes.
 */
export function laneLines(view: LanesView, { columns, rows, barRows }: LanesRoom): readonly Line[] {
  const { overview, timeline, nodes, zoom } = view;
  const labelWidth = labelWidthOf(overview);
  const headWidth = headWidthOf(overview);
  const cells = columns - headWidth;
  if (rows < 2 || nodes.length === 0 || cells < 1) return [];
  const grid = gridOf(overview, timeline, { count: cells, zoom });
  const shown = around(nodes, view.selected, rows - 1);
  const lanes = shown.map((node) => {
    const periods = timeline.lanes.find(({ url, id }) =>
      node.id === null ? url === node.url : id === node.id,
    )?.periods;
    return { node, phases: computePhaseCells(periods ?? [], grid) };
  });
  const left = rows - 1 - lanes.length;
  const steps = computeThroughputCells(timeline.steps, grid);
  const { writesPerSecond, commitP99Ms } = overview.history;
  const chart = (label: string, value: string, values: readonly (number | null)[]) =>
    sparkline(values, { columns: cells, rows: barRows }).map((bars, i): Line => {
      // The value is in the last line of the bars.
      const head = i === barRows - 1 ? `${label.padEnd(labelWidth)} ${value.padStart(VALUE_COLUMNS)}` : '';
      return [span(`${' '.repeat(MARKER_COLUMNS)}${head}`.padEnd(headWidth)), span(bars, 'term')];
    });
  const seen = new Set(lanes.flatMap(({ phases }) => phases));
  return [
    ...lanes.map(({ node, phases }): Line => {
      const isSelected = node.url === view.selected;
      const name = span(getNodeLabel(node), 'bold');
      const marker = (isSelected ? '>' : '').padEnd(MARKER_COLUMNS);
      return [...fittedLine([span(marker), isSelected ? selected(name) : name], headWidth), ...lane(phases)];
    }),
    ...(left < barRows
      ? []
      : chart(
          'writes/s',
          formatCount(writesPerSecond.at(-1) ?? null),
          steps.map((step) => step.writesPerSecond),
        )),
    ...(left < 2 * barRows
      ? []
      : chart(
          'commit p99',
          formatDuration(commitP99Ms.at(-1) ?? null, 'compact'),
          steps.map((step) => step.commitP99Ms),
        )),
    axis(grid, overview, {
      headWidth,
      // The times at both ends also tell how long a column is.
      head: lanes.length < nodes.length ? `${lanes.length} of ${nodes.length} nodes` : undefined,
    }),
    ...(left > 2 * barRows ? [legend(seen, columns)] : []),
  ];
}

function labelWidthOf({ nodes }: ClusterOverview): number {
  return Math.max('commit p99'.length, ...nodes.map((node) => textWidth(getNodeLabel(node))));
}

/** What is left of the lanes. */
function headWidthOf(overview: ClusterOverview): number {
  return MARKER_COLUMNS + labelWidthOf(overview) + VALUE_COLUMNS + 2;
}

/** The rows that the lanes and charts of so many nodes take, with bars of one line. */
export function laneRows(nodes: number): number {
  return nodes + 4;
}

/** As many nodes as there is room for, with the selected one. */
export function around(
  nodes: readonly NodeOverview[],
  url: string | undefined,
  room: number,
): readonly NodeOverview[] {
  const place = nodes.findIndex((node) => node.url === url);
  const top = Math.max(0, place - room + 1);
  return nodes.slice(top, top + room);
}

/** The zoom after `steps` more. Those that would change nothing do not count. */
export function zoomedBy(
  steps: number,
  { overview, timeline, zoom }: Pick<LanesView, 'overview' | 'zoom'> & { readonly timeline: Watched },
  columns: number,
): number {
  const fitting = fittingLength(overview, timeline, columns - headWidthOf(overview));
  return withinLengths(withinLengths(fitting + zoom) + steps) - fitting;
}

type Watched = Pick<Timeline, 'firstMs'>;

/** Columns of this length are long enough for the time since the first overview. */
function fittingLength({ atMs }: ClusterOverview, { firstMs = atMs }: Watched, cells: number): number {
  const fitting = COLUMN_SECONDS.findIndex((seconds) => atMs - firstMs <= seconds * 1000 * (cells - 1));
  return fitting === -1 ? COLUMN_SECONDS.length - 1 : fitting;
}

function withinLengths(at: number): number {
  return Math.max(0, Math.min(at, COLUMN_SECONDS.length - 1));
}

function gridOf(
  overview: ClusterOverview,
  timeline: Watched,
  { count: cells, zoom }: { readonly count: number; readonly zoom: number },
): TimeGrid {
  const { atMs } = overview;
  const at = withinLengths(fittingLength(overview, timeline, cells) + zoom);
  const cellMs = (COLUMN_SECONDS[at] ?? 1) * 1000;
  // Whole columns, so that the past does not flicker while time goes on.
  return { toMs: Math.ceil(atMs / cellMs) * cellMs, cellMs, count: cells };
}

/** Neighbours of the same phase are one piece. */
function lane(phases: readonly (Phase | undefined)[]): readonly Span[] {
  const pieces: Span[] = [];
  for (const phase of phases) {
    const [sign, , style] = phase === undefined ? ([' ', '', 'plain'] as const) : LOOKS[phase];
    const last = pieces.at(-1);
    if (last?.style === style && last.text.startsWith(sign))
      pieces[pieces.length - 1] = span(last.text + sign, style);
    else pieces.push(span(sign, style));
  }
  return pieces;
}

/** How long a column is, or `head`, and the times of the first and the last one. */
function axis(
  { toMs, cellMs, count: cells }: TimeGrid,
  { atMs }: ClusterOverview,
  { headWidth, head }: { readonly headWidth: number; readonly head: string | undefined },
): Line {
  const first = formatRecentTime(toMs - cells * cellMs, atMs);
  const last = formatRecentTime(atMs, atMs);
  const times =
    first.length + last.length < cells ? first.padEnd(cells - last.length) + last : last.padStart(cells);
  return [
    span(`  ${head ?? `${formatDuration(cellMs, 'compact')} a column`}`.padEnd(headWidth), 'dim'),
    span(times, 'dim'),
  ];
}

/** The signs on the screen. */
function legend(seen: ReadonlySet<Phase | undefined>, columns: number): Line {
  const pieces = PHASES.filter((phase) => seen.has(phase)).flatMap((phase) => {
    const [sign, words, style] = LOOKS[phase];
    return [span(`${sign.repeat(2)} `, style), span(`${words}   `, 'dim')];
  });
  return cutLine([span(' '.repeat(MARKER_COLUMNS)), ...pieces], columns);
}
