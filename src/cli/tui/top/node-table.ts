import {
  formatBytes,
  formatCount,
  formatDuration,
  formatPercent,
  UNKNOWN_VALUE,
} from '../../../lib/text/format.ts';
import { formatNodeRole, getNodeLabel } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview, NodeOverview, ProblemCode } from '../../../operate/health/overview.ts';
import { fittedLine, type Line, type Span, type Style, selected, span } from '../screen/line.ts';
import { textWidth } from '../screen/width.ts';

interface Column {
  /** 1 for the one that is left out last on a narrow screen. */
  readonly rank: number;
  readonly title: string;
  /** Room for the longest text, so that nothing moves when values change. */
  readonly widthMin: number;
  readonly text: (node: NodeOverview) => string;
  /** The problems that this column is the evidence for. */
  readonly shows?: readonly ProblemCode[];
}

/** The columns after name and role, in their order on the screen. */
const COLUMNS: readonly Column[] = [
  {
    rank: 1,
    title: 'lag',
    widthMin: 6,
    text: ({ lagMs }) => formatDuration(lagMs, 'compact'),
    shows: ['node-behind'],
  },
  { rank: 5, title: 'entries', widthMin: 7, text: ({ lagEntries }) => formatCount(lagEntries) },
  {
    rank: 2,
    title: 'disk p99',
    widthMin: 6,
    text: ({ diskP99Ms }) => formatDuration(diskP99Ms, 'compact'),
    shows: ['slow-disk'],
  },
  {
    rank: 3,
    title: 'rtt',
    widthMin: 6,
    text: ({ roundTripMs }) => formatDuration(roundTripMs, 'compact'),
    shows: ['slow-network'],
  },
  {
    rank: 4,
    title: 'event loop',
    widthMin: 6,
    text: ({ loopDelayMs }) => formatDuration(loopDelayMs, 'compact'),
    shows: ['starved'],
  },
  { rank: 6, title: 'cpu', widthMin: 4, text: ({ cpu }) => formatPercent(cpu), shows: ['overload'] },
  { rank: 7, title: 'memory', widthMin: 6, text: ({ memoryBytes }) => formatBytes(memoryBytes, 'compact') },
  {
    rank: 8,
    title: 'last contact',
    widthMin: 6,
    text: ({ lastContactMs }) => formatDuration(lastContactMs, 'compact'),
  },
  { rank: 9, title: 'term', widthMin: 4, text: ({ term }) => exact(term) },
  { rank: 10, title: 'last index', widthMin: 9, text: ({ lastIndex }) => exact(lastIndex) },
  { rank: 11, title: 'committed', widthMin: 9, text: ({ commitIndex }) => exact(commitIndex) },
  { rank: 12, title: 'applied', widthMin: 9, text: ({ lastApplied }) => exact(lastApplied) },
  { rank: 13, title: 'log size', widthMin: 6, text: ({ logBytes }) => formatBytes(logBytes, 'compact') },
  { rank: 14, title: 'version', widthMin: 6, text: ({ version }) => version ?? UNKNOWN_VALUE },
];

const GAP = '  ';
const MARKER_COLUMNS = 2;
const ROLE_WIDTH = 'candidate'.length;

/** What the table shows besides the nodes themselves. */
export interface TableOptions {
  readonly columns: number;
  readonly overview: ClusterOverview;
  /** The address of the node that is selected. */
  readonly selected?: string | undefined;
}

/** The heading and a line for each of the nodes. */
export function tableLines(
  nodes: readonly NodeOverview[],
  { columns, overview, selected: selectedUrl }: TableOptions,
): readonly Line[] {
  // As wide as the longest name of all, so that nothing moves while the nodes scroll.
  const nameWidth = Math.max('node'.length, ...overview.nodes.map((node) => textWidth(getNodeLabel(node))));
  const shown = columnsFor(columns - MARKER_COLUMNS - nameWidth - GAP.length - ROLE_WIDTH);
  const titles = ['node'.padEnd(nameWidth), GAP, 'role'.padEnd(ROLE_WIDTH), ...shown.map(titleOf)];
  const heading = [span(' '.repeat(MARKER_COLUMNS)), span(titles.join(''), 'heading')];
  const rows = nodes.map((node): Line => {
    const role = formatNodeRole(node, overview.leader);
    const cells = [
      ...fittedLine([span(getNodeLabel(node), 'bold')], nameWidth),
      span(GAP),
      span(role.padEnd(ROLE_WIDTH), roleStyle(node, role)),
      ...shown.map((column) => cellOf(column, node, overview)),
    ];
    const isSelected = node.url === selectedUrl;
    return [
      span((isSelected ? '>' : '').padEnd(MARKER_COLUMNS)),
      ...(isSelected ? cells.map(selected) : cells),
    ];
  });
  return [heading, ...rows];
}

/** As many columns as there is room for, the most important ones first. */
function columnsFor(room: number): readonly Column[] {
  const byRank = COLUMNS.toSorted((a, b) => a.rank - b.rank);
  let width = 0;
  const tooWide = byRank.find((column) => {
    width += widthOf(column);
    return width > room;
  });
  return COLUMNS.filter(({ rank }) => tooWide === undefined || rank < tooWide.rank);
}

function titleOf(column: Column): string {
  return column.title.padStart(widthOf(column));
}

/** A value. One that a problem is about has a sign, which takes a column of the gap. */
function cellOf(column: Column, node: NodeOverview, { problems }: ClusterOverview): Span {
  const isProblem = problems.some(
    ({ code, nodes }) => column.shows?.includes(code) === true && nodes.includes(getNodeLabel(node)),
  );
  const text = column.text(node);
  return span(`${isProblem ? '!' : ''}${text}`.padStart(widthOf(column)), isProblem ? 'note' : styleOf(text));
}

function styleOf(text: string): Style {
  return text === UNKNOWN_VALUE ? 'dim' : 'plain';
}

function roleStyle({ reachable }: NodeOverview, role: string): Style {
  if (!reachable) return 'fatal';
  if (role === 'leader') return 'bold';
  return role === 'follower' ? 'plain' : 'note';
}

/** The columns that a column takes, with the gap before it. */
function widthOf({ title, widthMin }: Column): number {
  return GAP.length + Math.max(title.length, widthMin);
}

function exact(value: number | null): string {
  return value === null ? UNKNOWN_VALUE : String(value);
}
