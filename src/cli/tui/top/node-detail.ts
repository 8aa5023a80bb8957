// Renders the page of `raft top` that shows one node in detail. The input is an overview: the status of all nodes at
// the time `atMs`.

import { formatRecentTime } from '../../../lib/sys/format-time.ts';
import { formatBytes, formatCount, formatDuration, formatPercent, UNKNOWN_VALUE } from '../../../lib/text/format.ts';
import { parseStopReason } from '../../../lib/text/legacy-messages.ts';
import { formatNodeRole, getNodeLabel, hideZeroLag } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview, NodeOverview } from '../../../operate/health/overview.ts';
import { endsWithRemoval } from '../../../operate/local/stop-record.ts';
import { findNodeStateSinceMs } from '../../../operate/monitor/timeline/phase.ts';
import { EMPTY_LINE, fitLine, type Line, line, span } from '../screen/line.ts';
import { wrapParagraph } from '../screen/text-width.ts';
import { renderAllProblems, renderClusterEvents } from './health-lines.ts';
import { formatNullable } from './node-table.ts';

type Field = readonly [label: string, value: string];

const LABEL_WIDTH = 20;

/** The width of a field on the left side: its label, its value, and the gap before the field on the right. */
const LEFT_FIELD_WIDTH = LABEL_WIDTH + 14;

/** The minimum terminal width for showing two fields side by side. */
const SIDE_BY_SIDE_WIDTH_MIN = 76;

/** `output` has the last lines of the node's process output, if available. */
export function renderNodeDetail(
  node: NodeOverview,
  overview: ClusterOverview,
  columns: number,
  output: readonly string[] = [],
  charts: readonly Line[] = [],
): readonly Line[] {
  const name = getNodeLabel(node);
  const problems = overview.problems.filter(({ nodes }) => nodes.includes(name));
  const events = overview.events.filter((event) => event.node === name);
  const sections = [
    renderOutage(node, overview, columns, output),
    renderAllProblems(problems, overview, columns),
    renderFields(node, columns, overview.leader),
    charts,
    renderClusterEvents(events, overview, columns),
  ];
  return sections.filter(({ length }) => length > 0).flatMap((lines, i) => (i === 0 ? lines : [EMPTY_LINE, ...lines]));
}

/** How many lines of process output to show for a node that is down. The last ones usually explain why it exited. */
const OUTPUT_LINES_MAX = 5;

/** Renders when a node stopped responding, and why. */
function renderOutage(
  node: NodeOverview,
  overview: ClusterOverview,
  columns: number,
  output: readonly string[],
): readonly Line[] {
  if (node.state === 'running') return [];
  const { atMs } = overview;
  const downSinceMs = overview.lostContact?.sinceMs ?? findNodeStateSinceMs(node, overview);
  const lastSeenText =
    downSinceMs === null
      ? 'The node has not answered since raft top started.'
      : `Last seen at ${formatRecentTime(downSinceMs, atMs)}, ${formatDuration(atMs - downSinceMs, 'compact')} ago.`;
  const reason = node.reason || (node.state === 'stopped' ? inferExitReason(output) : '');
  const reasonLines = reason === '' ? [] : wrapParagraph(`${reason[0]?.toUpperCase()}${reason.slice(1)}.`, columns);
  const outputLines = output.slice(-OUTPUT_LINES_MAX).flatMap((text) => wrapParagraph(text, columns - 2));
  return [
    line(lastSeenText),
    ...reasonLines.map((text) => line(text, node.part === 'removed' ? 'plain' : 'note')),
    ...(outputLines.length === 0 ? [] : [EMPTY_LINE, line('Last output (press l for more):', 'dim')]),
    ...outputLines.map((text) => line(`  ${text}`)),
  ];
}

/** Infers from its output why a process exited. A process that was killed had no time to log a reason. */
function inferExitReason(output: readonly string[]): string {
  if (output.length === 0) return '';
  // This is the only clean exit that nobody asked for, so a request to stop would be from an earlier run.
  if (endsWithRemoval(output)) return 'it exited because it was removed from the cluster';
  const reason = parseStopReason(output);
  if (reason === undefined) return 'it exited without logging a reason: it was killed, or its host went down';
  return `it was stopped: ${reason}`;
}

/** `leaderId` is the leader with a quorum. */
export function renderFields(node: NodeOverview, columns: number, leaderId: string | null): readonly Line[] {
  // Most values are unknown for a node that is not running, so leave those fields out.
  const isShown = ([, value]: Field) => node.state === 'running' || value !== UNKNOWN_VALUE;
  const metrics = listMetrics(hideZeroLag(node)).filter(isShown).map(renderField);
  const statusFields = listStatusFields(node, leaderId).filter(isShown).map(renderField);
  if (columns < SIDE_BY_SIDE_WIDTH_MIN) return [...metrics, ...statusFields];
  return Array.from({ length: Math.max(metrics.length, statusFields.length) }, (_, i) => [
    ...fitLine(metrics[i] ?? EMPTY_LINE, LEFT_FIELD_WIDTH),
    ...(statusFields[i] ?? EMPTY_LINE),
  ]);
}

function renderField([label, value]: Field): Line {
  return [span(label.padEnd(LABEL_WIDTH), 'dim'), ...line(value)];
}

function listMetrics(node: NodeOverview): readonly Field[] {
  return [
    ['delay', formatDuration(node.lagMs, 'compact')],
    ['entries behind', formatCount(node.lagEntries)],
    ['disk write, median', formatDuration(node.diskP50Ms, 'compact')],
    ['disk write, p99', formatDuration(node.diskP99Ms, 'compact')],
    ['round trip', formatDuration(node.roundTripMs, 'compact')],
    ['event loop delay', formatDuration(node.loopDelayMs, 'compact')],
    ['last contact', formatDuration(node.lastContactMs, 'compact')],
    ['cpu', formatPercent(node.cpu)],
    ['memory', formatBytes(node.memoryBytes, 'compact')],
    ['log size', formatBytes(node.logBytes, 'compact')],
    ['disk free', formatBytes(node.diskFreeBytes, 'compact')],
  ];
}

function formatSnapshot({ snapshotIndex }: NodeOverview): string {
  if (snapshotIndex === undefined) return UNKNOWN_VALUE;
  return snapshotIndex === 0 ? 'none yet' : `at index ${snapshotIndex}`;
}

function listStatusFields(node: NodeOverview, leaderId: string | null): readonly Field[] {
  return [
    ['process', node.isUnobserved ? 'unknown' : node.state],
    ['role', node.role === null ? UNKNOWN_VALUE : formatNodeRole(node, leaderId)],
    ['membership', `${formatNullable(node.part)}${node.avoidsLeading ? ', avoids leading' : ''}`],
    ['term', formatNullable(node.term)],
    ['last index', formatNullable(node.lastIndex)],
    ['commit index', formatNullable(node.commitIndex)],
    ['applied index', formatNullable(node.lastApplied)],
    ['last snapshot', formatSnapshot(node)],
    ['election timeout', formatDuration(node.electionTimeoutMs ?? null, 'compact')],
    ['id', formatNullable(node.id)],
    ['version', formatNullable(node.version)],
    ['address', node.advertisedUrl ?? node.url],
  ];
}
