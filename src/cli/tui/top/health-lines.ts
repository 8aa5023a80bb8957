// Renders the text sections of `raft top`: write availability, problems, membership changes, upgrades and events.

import { formatRecentTime } from '../../../lib/sys/format-time.ts';
import { formatDuration } from '../../../lib/text/format.ts';
import { pluralize, pluralizeNoun } from '../../../lib/text/pluralize.ts';
import { mergeBusyMachines } from '../../../operate/health/busy-machines.ts';
import {
  describeFaultTolerance,
  describeWriteAvailability,
  getNodeLabel,
  getNodeLabelById,
  isVoter,
} from '../../../operate/health/describe-overview.ts';
import type { ClusterEvent, ClusterOverview, Problem } from '../../../operate/health/overview.ts';
import { describeUpgrade, isUpgrading } from '../../../operate/health/upgrade.ts';
import { getQuorumSize } from '../../../raft/model/configuration.ts';
import { type Line, line, span, wrapSpans, wrapToLines } from '../screen/line.ts';
import { measureText, wrapParagraph, wrapShellCommand } from '../screen/text-width.ts';

const INDENT = '  ';

/** The space available for the sections above the node table. */
export interface HeaderLayout {
  readonly columns: number;
  /** The height of the whole screen. */
  readonly rows: number;
  /** Whether the screen is so short that each line above the table pushes a node out of view. */
  readonly isShortScreen: boolean;
}

/** Renders the name of the monitored system, such as etcd. `system` is undefined for this program's clusters. */
export function renderSystemTitle({ system }: ClusterOverview, { isShortScreen }: HeaderLayout): readonly Line[] {
  return system === undefined || isShortScreen ? [] : [line(system.title, 'bold')];
}

export function renderHealthSummary(
  overview: ClusterOverview,
  { columns, isShortScreen }: HeaderLayout,
): readonly Line[] {
  const { canWrite, leader, toleratedFailures } = overview;
  if (canWrite) {
    const health = [
      span('Writes are accepted.', 'healthy'),
      span(describeFaultTolerance(overview), toleratedFailures === 0 ? 'note' : 'plain'),
    ];
    if (isShortScreen) return wrapSpans([...health, span(describeLeader(overview, 'short'))], columns, ' ');
    return [...wrapSpans(health, columns, ' '), line(describeLeader(overview))];
  }
  const isAvailabilityUnknown = overview.writes === 'unknown';
  const reason = leader === null ? 'no leader' : `${getNodeLabelById(overview, leader)} refuses them`;
  const writeStatusLine = isAvailabilityUnknown
    ? line(describeWriteAvailability(overview), 'note')
    : line(`Writes are not possible: ${reason}.`, 'fatal');
  if (isShortScreen) return [writeStatusLine];
  return [writeStatusLine, line(leader === null ? describeQuorum(overview) : describeLeader(overview))];
}

function describeLeader(overview: ClusterOverview, verbosity: 'short' | 'long' = 'long'): string {
  const { leader, leaderForMs, atMs } = overview;
  const name = leader === null ? 'none' : getNodeLabelById(overview, leader);
  if (leaderForMs === null || verbosity === 'short') return `Leader: ${name}`;
  return `Leader: ${name} for ${formatDuration(leaderForMs, 'compact')}, since ${formatRecentTime(atMs - leaderForMs, atMs)}`;
}

function describeQuorum({ nodes, configuration, canElect }: ClusterOverview): string {
  const voters = nodes.filter(isVoter);
  if (voters.length === 0) return 'No node answers.';
  const respondingCount = voters.filter(({ state }) => state === 'running').length;
  const summary = `${respondingCount} of ${pluralize(voters.length, 'voter')} ${pluralizeNoun(respondingCount, 'answers', 'answer')}`;
  // A joint configuration needs a majority of both the old and the new voters, so no single number applies.
  if (configuration?.phase === 'joint') return `${summary}.`;
  if (canElect) return `${summary}: enough to elect a leader.`;
  const quorumSize = getQuorumSize(voters.length);
  if (respondingCount >= quorumSize) return `${summary}, but they do not reach each other.`;
  return `${summary}, ${quorumSize} are needed to elect a leader.`;
}

/** Renders the problems with their suggestions. If they exceed a quarter of the screen, renders only the first. */
export function renderProblemSummary(
  overview: ClusterOverview,
  { columns, rows, isShortScreen }: HeaderLayout,
): readonly Line[] {
  const problems = mergeBusyMachines(overview);
  const [first] = problems;
  const hiddenCount = countHiddenProblems(overview, { columns, rows });
  if (first === undefined || hiddenCount === undefined) return renderAllProblems(problems, columns);
  const briefProblem = { ...first, suggestions: first.suggestions.slice(0, 1) };
  // On a short screen, truncate the message instead of wrapping it.
  if (isShortScreen) return renderProblem(briefProblem, Number.POSITIVE_INFINITY);
  const moreHint = `${INDENT}${pluralize(hiddenCount, 'more problem')}: press !`;
  return [...renderProblem(briefProblem, columns), ...(hiddenCount === 0 ? [] : [line(moreHint, 'dim')])];
}

/** Returns how many problems are hidden if only the first is shown (possibly 0), or undefined if all fit. */
export function countHiddenProblems(
  overview: ClusterOverview,
  { columns, rows }: Pick<HeaderLayout, 'columns' | 'rows'>,
): number | undefined {
  const problems = mergeBusyMachines(overview);
  return renderAllProblems(problems, columns).length <= rows / 4 ? undefined : problems.length - 1;
}

/** Renders all problems, root cause first. */
export function renderAllProblems(problems: readonly Problem[], columns: number): readonly Line[] {
  return problems.flatMap((problem) => renderProblem(problem, columns));
}

/** Renders the message, then each suggested command on its own line so that it can be copied. */
function renderProblem({ message, suggestions }: Problem, columns: number): readonly Line[] {
  const messageLines = wrapParagraph(message, columns - INDENT.length);
  return [
    ...messageLines.map((text, i) => [span(i === 0 ? '! ' : INDENT, 'fatal'), span(text, 'note')]),
    ...suggestions
      // A suggestion that starts in lowercase is a shell command. Others are sentences.
      .flatMap((text) => (/^[a-z]/.test(text) ? wrapShellCommand(text, columns - 2 * INDENT.length) : text))
      .map((text) => line(`${INDENT}${INDENT}${text}`, 'bold')),
  ];
}

/** Renders a membership change. Omitted on a short screen with problems, since the node table shows the change too. */
export function renderMembershipChange(
  overview: ClusterOverview,
  { columns, isShortScreen }: HeaderLayout,
): readonly Line[] {
  const { configuration, nodes, problems } = overview;
  if (configuration === null || configuration.phase === 'stable') return [];
  if (isShortScreen && problems.length > 0) return [];
  const memberChanges = nodes.flatMap((node) => {
    // `part` is the node's voting status: voter, learner, joining or leaving.
    if (node.part === 'joining') return [`${getNodeLabel(node)} joins`];
    return node.part === 'leaving' ? [`${getNodeLabel(node)} leaves`] : [];
  });
  const awaitedNames = configuration.waitsFor.map((id) => getNodeLabelById(overview, id));
  const waitingText = awaitedNames.length === 0 ? '' : ` Waiting for ${awaitedNames.join(', ')}.`;
  const details = memberChanges.length === 0 ? '' : `: ${memberChanges.join(', ')}`;
  const text = `Changing members (${configuration.phase})${details}.${waitingText}`;
  return wrapToLines(text, isShortScreen ? Number.POSITIVE_INFINITY : columns, 'note');
}

/** Renders the node versions during an upgrade. Omitted on a short screen, to leave room for the nodes. */
export function renderUpgradeStatus(
  overview: ClusterOverview,
  { columns, isShortScreen }: HeaderLayout,
): readonly Line[] {
  if (isShortScreen) return [];
  const notes = [...(isUpgrading(overview) ? describeUpgrade(overview) : []), ...(overview.system?.notes ?? [])];
  return notes.flatMap((text) => wrapToLines(text, columns, 'note'));
}

export function renderClusterEvents(
  events: readonly ClusterEvent[],
  { atMs }: Pick<ClusterOverview, 'atMs'>,
): readonly Line[] {
  const times = events.map((event) => formatRecentTime(event.atMs, atMs));
  const timeWidth = Math.max(0, ...times.map(({ length }) => length));
  const nameWidth = Math.max(0, ...events.map(({ node }) => measureText(node)));
  return events.map(({ node, message }, i) => [
    span(`${(times[i] ?? '').padStart(timeWidth)}  `, 'dim'),
    span(`${node}${' '.repeat(nameWidth - measureText(node))}  `),
    span(message),
  ]);
}
