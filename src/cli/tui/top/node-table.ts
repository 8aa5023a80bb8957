// Renders the node table of `raft top` from an overview: the status of all nodes at one point in time.

import { formatBytes, formatCount, formatDuration, formatPercent, UNKNOWN_VALUE } from '../../../lib/text/format.ts';
import { formatNodeRole, getNodeLabel, hideZeroLag, isRetired } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview, NodeOverview, ProblemCode } from '../../../operate/health/overview.ts';
import { fitLine, type Line, line, type Span, type Style, span } from '../screen/line.ts';
import { measureText } from '../screen/text-width.ts';
import type { SortKey } from './top-state.ts';

interface Column {
  /** 1 is the most important. A narrow screen drops the columns with the largest numbers first. */
  readonly priority: number;
  readonly title: string;
  /** Default: the title. */
  readonly sortKey?: SortKey;
  /** The title on the full screen, if it differs. */
  readonly screenTitle?: string;
  /** Wide enough for any usual value, so that the layout does not shift when values change. */
  readonly widthMin: number;
  readonly format: (node: NodeOverview) => string;
  /** If a node has one of these problems, its value in this column is marked with `!`. */
  readonly problemCodes?: readonly ProblemCode[];
}

const RAFT_COLUMNS: readonly Column[] = [
  { priority: 9, title: 'term', widthMin: 4, format: ({ term }) => formatNullable(term) },
  { priority: 10, title: 'last index', widthMin: 9, format: ({ lastIndex }) => formatNullable(lastIndex) },
  { priority: 11, title: 'committed', widthMin: 9, format: ({ commitIndex }) => formatNullable(commitIndex) },
];

/** The columns after name and role, in their order in the plain text, which scripts may read. */
const COLUMNS: readonly Column[] = [
  {
    priority: 1,
    title: 'lag',
    screenTitle: 'delay',
    sortKey: 'delay',
    ...showDuration('lagMs'),
    problemCodes: ['node-behind'],
  },
  { priority: 5, title: 'behind', widthMin: 7, format: ({ lagEntries }) => formatCount(lagEntries) },
  { priority: 2, title: 'disk p99', sortKey: 'disk', ...showDuration('diskP99Ms'), problemCodes: ['slow-disk'] },
  { priority: 3, title: 'rtt', ...showDuration('roundTripMs'), problemCodes: ['slow-network'] },
  { priority: 4, title: 'event loop', screenTitle: 'loop', ...showDuration('loopDelayMs'), problemCodes: ['starved'] },
  { priority: 6, title: 'cpu', widthMin: 4, format: ({ cpu }) => formatPercent(cpu), problemCodes: ['overload'] },
  { priority: 7, title: 'memory', widthMin: 6, format: ({ memoryBytes }) => formatBytes(memoryBytes, 'compact') },
  { priority: 8, title: 'last contact', ...showDuration('lastContactMs') },
  ...RAFT_COLUMNS,
  { priority: 12, title: 'applied', widthMin: 9, format: ({ lastApplied }) => formatNullable(lastApplied) },
  { priority: 13, title: 'log size', widthMin: 6, format: ({ logBytes }) => formatBytes(logBytes, 'compact') },
  { priority: 14, title: 'version', widthMin: 6, format: ({ version }) => formatNullable(version) },
];

/** The full screen puts the state of Raft first, and drops it last. */
const SCREEN_COLUMNS: readonly Column[] = [
  ...RAFT_COLUMNS.map((column, i) => ({ ...column, priority: i - RAFT_COLUMNS.length })),
  ...COLUMNS.filter((column) => !RAFT_COLUMNS.includes(column)),
];

/** The sorted column outranks all others, so that a narrow screen keeps it. */
function listScreenColumns(sort: SortKey): readonly Column[] {
  return SCREEN_COLUMNS.map((column) => ({
    ...column,
    title: column.screenTitle ?? column.title,
    priority: (column.sortKey ?? column.title) === sort ? Number.NEGATIVE_INFINITY : column.priority,
  }));
}

function showDuration(key: keyof NodeOverview & `${string}Ms`): Pick<Column, 'widthMin' | 'format'> {
  return { widthMin: '340 ms'.length, format: (node) => formatDuration(node[key] ?? null, 'compact') };
}

const COLUMN_GAP = '  ';
/** The width reserved for the `>` that marks the selected node. */
const MARKER_WIDTH = 2;
const ROLE_WIDTH_MIN = 'candidate'.length;

/** Without `selectedUrl`, renders the table of the plain text output. */
export function renderNodeTable(
  nodes: readonly NodeOverview[],
  overview: ClusterOverview,
  columns: number,
  selectedUrl?: string,
  sort: SortKey = 'name',
): readonly Line[] {
  // Measure all nodes, not only the visible ones, so that the layout does not shift while scrolling.
  const nameWidth = Math.max('node'.length, ...overview.nodes.map((node) => measureText(getNodeLabel(node))));
  const roleWidth = Math.max(ROLE_WIDTH_MIN, ...nodes.map((node) => formatNodeRole(node, overview.leader).length));
  const isScreen = selectedUrl !== undefined;
  const visibleColumns = chooseColumns(
    (isScreen ? listScreenColumns(sort) : COLUMNS).map((column) => widenToFit(column, overview)),
    columns - MARKER_WIDTH - nameWidth - COLUMN_GAP.length - roleWidth,
    isScreen,
  );
  const titles = ['node'.padEnd(nameWidth), COLUMN_GAP, 'role'.padEnd(roleWidth), ...visibleColumns.map(formatTitle)];
  const heading = [span(' '.repeat(MARKER_WIDTH) + titles.join(''), 'bold')];
  const rows = nodes.map((node): Line => {
    const role = formatNodeRole(node, overview.leader);
    const isSelected = node.url === selectedUrl;
    return [
      span((isSelected ? '>' : '').padEnd(MARKER_WIDTH)),
      ...fitLine(line(getNodeLabel(node), isSelected ? 'selected' : getNameStyle(node)), nameWidth),
      span(COLUMN_GAP),
      span((isScreen && role === 'leader' ? '★ LEADER' : role).padEnd(roleWidth), getRoleStyle(node, role)),
      ...visibleColumns.map((column) => renderCell(column, node, overview)),
    ];
  });
  return [heading, ...rows];
}

function widenToFit(column: Column, { nodes, lostContact }: ClusterOverview): Column {
  const widths = (lostContact?.nodes ?? nodes).map((node) => column.format(node).length);
  return { ...column, widthMin: Math.max(column.widthMin, ...widths) };
}

/** Returns the columns that fit. On the full screen, they share the width that is left. */
function chooseColumns(all: readonly Column[], availableWidth: number, isScreen: boolean): readonly Column[] {
  const measureUpTo = (priority: number) =>
    all.reduce((width, column) => width + (column.priority <= priority ? getColumnWidth(column) : 0), 0);
  const fitting = all.filter(({ priority }) => measureUpTo(priority) <= availableWidth);
  const spare = isScreen ? availableWidth - measureUpTo(Math.max(...fitting.map(({ priority }) => priority))) : 0;
  return fitting.map((column, i) => ({
    ...column,
    widthMin: Math.max(column.title.length, column.widthMin) + Math.floor((spare + i) / fitting.length),
  }));
}

function formatTitle(column: Column): string {
  return column.title.padStart(getColumnWidth(column));
}

/** Renders one value. If it is the evidence for a problem, it gets a `!`, which takes one column of the gap. */
function renderCell(column: Column, node: NodeOverview, { problems, lostContact }: ClusterOverview): Span {
  const showsProblem = problems.some(
    ({ code, nodes }) => column.problemCodes?.includes(code) === true && nodes.includes(getNodeLabel(node)),
  );
  const text = column.format(hideZeroLag(lostContact?.nodes.find(({ url }) => url === node.url) ?? node));
  const width = getColumnWidth(column);
  if (showsProblem && text !== UNKNOWN_VALUE) return span(`!${text}`.padStart(width), 'note');
  if (text === UNKNOWN_VALUE || node.isUnobserved || isRetired(node)) return span(text.padStart(width), 'dim');
  return span(text.padStart(width), node.state === 'running' ? 'plain' : 'removed');
}

function getNameStyle(node: NodeOverview): Style {
  if (isRetired(node)) return 'dim';
  return node.state === 'running' || node.isUnobserved ? 'bold' : 'fatal';
}

function getRoleStyle({ state, isUnobserved }: NodeOverview, role: string): Style {
  if (role === 'removed' || isUnobserved) return 'dim';
  if (state !== 'running') return 'alarm';
  if (role === 'leader') return 'leader';
  return ['candidate', 'pre-vote', 'no quorum', 'no answer'].includes(role) ? 'note' : 'plain';
}

/** Returns the width of a column, including the gap before it. */
function getColumnWidth({ title, widthMin }: Column): number {
  return COLUMN_GAP.length + Math.max(title.length, widthMin);
}

export function formatNullable(value: string | number | null): string {
  return value === null ? UNKNOWN_VALUE : String(value);
}
