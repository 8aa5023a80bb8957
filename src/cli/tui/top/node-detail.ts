import { formatRecentTime } from '../../../lib/sys/time-text.ts';
import {
  formatBytes,
  formatCount,
  formatDuration,
  formatPercent,
  UNKNOWN_VALUE,
} from '../../../lib/text/format.ts';
import { parseStopReason } from '../../../lib/text/legacy-messages.ts';
import { formatNodeRole, getNodeLabel } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview, NodeOverview } from '../../../operate/health/overview.ts';
import { findPhaseStart } from '../../../operate/monitor/timeline/phase.ts';
import { EMPTY_LINE, fittedLine, type Line, line, span } from '../screen/line.ts';
import { wrapWords } from '../screen/width.ts';
import { eventLines } from './event-lines.ts';
import { allProblemLines } from './health-lines.ts';

type Field = readonly [label: string, value: string];

const LABEL_COLUMNS = 20;

/** A label with a measured value, and the gap to what the node is. */
const MEASURE_COLUMNS = LABEL_COLUMNS + 14;

/** The minimum width for two columns of fields. */
const TWO_COLUMNS_MIN = 76;

interface DetailOptions {
  readonly columns: number;
  /** Its last output, if that is known. */
  readonly output?: readonly string[] | undefined;
}

/** The problems, fields and events of one node. If it does not answer, also since when and why. */
export function nodeDetailLines(
  node: NodeOverview,
  overview: ClusterOverview,
  { columns, output = [] }: DetailOptions,
): readonly Line[] {
  const name = getNodeLabel(node);
  const problems = overview.problems.filter(({ nodes }) => nodes.includes(name));
  const events = overview.events.filter((event) => event.node === name);
  const title: Line = [span(name, 'bold'), span(`  ${formatNodeRole(node, overview.leader)}`)];
  const sections = [
    [title, ...goneLines(node, overview, { columns, output })],
    allProblemLines(problems, columns),
    fieldLines(node, columns),
    eventLines(events, overview),
  ];
  return sections
    .filter(({ length }) => length > 0)
    .flatMap((lines, i) => (i === 0 ? lines : [EMPTY_LINE, ...lines]));
}

/** The last lines of a node that has ended mostly say why. */
const OUTPUT_LINES = 5;

/** Since when a node does not answer, and why; nothing if it does. */
function goneLines(
  node: NodeOverview,
  overview: ClusterOverview,
  { columns, output = [] }: DetailOptions,
): readonly Line[] {
  if (node.state === 'running') return [];
  const { atMs } = overview;
  const sinceMs = findPhaseStart(node, overview);
  const time =
    sinceMs === null
      ? 'It has not answered since this command began.'
      : `Last sign of life at ${formatRecentTime(sinceMs, atMs)}, ${formatDuration(atMs - sinceMs, 'compact')} ago.`;
  const why = node.reason || (node.state === 'stopped' ? endingIn(output) : '');
  const sentence = why === '' ? [] : wrapWords(`${why[0]?.toUpperCase()}${why.slice(1)}.`, columns);
  const last = output.slice(-OUTPUT_LINES).flatMap((text) => wrapWords(text, columns - 2));
  return [
    line(time),
    ...sentence.map((text) => line(text, 'note')),
    ...(last.length === 0 ? [] : [EMPTY_LINE, line('Its last output (l shows more):', 'dim')]),
    ...last.map((text) => line(`  ${text}`)),
  ];
}

/** Why a process has ended, by its output. One that was killed had no time to say anything. */
function endingIn(output: readonly string[]): string {
  if (output.length === 0) return '';
  const reason = parseStopReason(output);
  if (reason === undefined) return 'it ended without a word: it was killed, or its machine went down';
  return `it was stopped: ${reason}`;
}

function fieldLines(node: NodeOverview, columns: number): readonly Line[] {
  // Of a node that has ended, most is unknown.
  const isShown = ([, value]: Field) => node.state === 'running' || value !== UNKNOWN_VALUE;
  const measures = measuresOf(node).filter(isShown).map(fieldLine);
  const facts = factsOf(node).filter(isShown).map(fieldLine);
  if (columns < TWO_COLUMNS_MIN) return [...measures, ...facts];
  return Array.from({ length: Math.max(measures.length, facts.length) }, (_, i) => [
    ...fittedLine(measures[i] ?? EMPTY_LINE, MEASURE_COLUMNS),
    ...(facts[i] ?? EMPTY_LINE),
  ]);
}

function fieldLine([label, value]: Field): Line {
  return [span(label.padEnd(LABEL_COLUMNS), 'dim'), ...line(value)];
}

function measuresOf(node: NodeOverview): readonly Field[] {
  return [
    ['lag', formatDuration(node.lagMs, 'compact')],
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

/** Identity, role and log of the node. */
function factsOf(node: NodeOverview): readonly Field[] {
  const text = (value: string | number | null) => (value === null ? UNKNOWN_VALUE : String(value));
  return [
    ['process', node.state],
    ['role', text(node.role)],
    ['membership', text(node.part)],
    ['term', text(node.term)],
    ['last index', text(node.lastIndex)],
    ['committed index', text(node.commitIndex)],
    ['applied index', text(node.lastApplied)],
    ['id', text(node.id)],
    ['version', text(node.version)],
    ['address', node.url],
  ];
}
