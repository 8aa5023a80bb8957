// Renders the text sections of `raft top`: write availability, problems, membership changes, upgrades and events.

import { formatRecentTime } from '../../../lib/sys/format-time.ts';
import { compareNaturally, formatDuration } from '../../../lib/text/format.ts';
import { pluralize, pluralizeNoun } from '../../../lib/text/pluralize.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { mergeBusyHosts } from '../../../operate/health/busy-hosts.ts';
import {
  describeDanger,
  describeFaultTolerance,
  describeWriteAvailability,
  getNodeLabel,
  getNodeLabelById,
  isVoter,
} from '../../../operate/health/describe-overview.ts';
import { isKind } from '../../../operate/health/event-kind.ts';
import type { ClusterEvent, ClusterOverview, Problem } from '../../../operate/health/overview.ts';
import { describeUpgrade, isUpgrading } from '../../../operate/health/upgrade.ts';
import { getQuorumSize } from '../../../raft/model/configuration.ts';
import { formatLockHolders, type LockHolder, parseReservationName } from '../../../raft/model/lock.ts';
import { renderAdvice } from '../../cluster/advice-lines.ts';
import { renderOutput } from '../../io/output.ts';
import { renderSuggestions } from '../../render-suggestions.ts';
import {
  fitLine,
  type Line,
  line,
  measureLine,
  type Style,
  span,
  type TerminalSize,
  wrapToLines,
} from '../screen/line.ts';
import { measureText, wrapParagraph, wrapShellCommand } from '../screen/text-width.ts';

const INDENT = '  ';

/** Renders whether writes are possible, as one span per sentence. */
export function renderWriteStatus(overview: ClusterOverview): Line {
  const { canWrite, leader, toleratedFailures, nodes, problems } = overview;
  const isVoterOut = nodes.some((node) => isVoter(node) && node.state !== 'running');
  const toleranceStyle = isVoterOut ? 'warning' : toleratedFailures === 0 ? 'note' : 'plain';
  // Good news must not be louder than a failure.
  const accepted = span('Writes are accepted.', isVoterOut || problems.length > 0 ? 'plain' : 'healthy');
  const danger = describeDanger(overview);
  if (canWrite && danger !== undefined) return [span(danger, 'alarm'), accepted];
  if (canWrite) return [accepted, span(describeFaultTolerance(overview), toleranceStyle)];
  if (overview.writes === 'unknown') return line(describeWriteAvailability(overview), 'note');
  const reason = leader === null ? 'no leader' : `${getNodeLabelById(overview, leader)} cannot commit them`;
  return line(`Writes are not possible: ${reason}.`, 'alarm');
}

/** Renders the leader's term, or without a leader the highest term of a voter. Empty if no term is known. */
export function renderTerm({ nodes, leader }: ClusterOverview): Line {
  const terms = nodes
    .filter((node) => (leader === null ? isVoter(node) : node.id === leader))
    .flatMap(({ term }) => term ?? []);
  return terms.length === 0 ? [] : line(`Term ${Math.max(...terms)}.`, 'key');
}

/** Names the leader, or else says whether one can be elected. */
export function describeLeader(overview: ClusterOverview): string {
  const { leader, leaderForMs, atMs, canWrite, lostContact } = overview;
  if (lostContact) return `Last seen ${formatDuration(atMs - lostContact.sinceMs, 'compact')} ago`;
  if (leader === null && !canWrite) return describeQuorum(overview);
  const name = leader === null ? 'none' : getNodeLabelById(overview, leader);
  if (leaderForMs === null) return `Leader: ${name}`;
  return `Leader: ${name} for ${formatDuration(leaderForMs, 'compact')}, since ${formatRecentTime(atMs - leaderForMs, atMs)}`;
}

/** Renders a dot for each voter, the state of the leader's log, and the latest event. */
export function renderClusterFacts(overview: ClusterOverview, columns: number): readonly Line[] {
  const { nodes, leader, events } = overview;
  const voters = nodes.some((node) => node.isUnobserved) ? [] : nodes.filter(isVoter);
  const dots = voters.map(({ state }) => (state === 'running' ? span('● ', 'healthy') : span('○ ', 'fatal')));
  const upCount = voters.filter(({ state }) => state === 'running').length;
  const logs = nodes
    .filter(({ id, commitIndex }) => id === leader && commitIndex !== null)
    .map(({ lastIndex, commitIndex }) =>
      line(`${lastIndex === null ? '' : `last index ${lastIndex}, `}commit index ${commitIndex}`),
    );
  const [latest] = renderClusterEvents(events.slice(0, 1), overview, columns - 'latest  '.length);
  return [
    ...(dots.length === 0 ? [] : [[span('voters  ', 'dim'), ...dots, span(` ${upCount} of ${voters.length} up`)]]),
    ...logs.map((text) => [span('log     ', 'dim'), ...text]),
    ...(latest === undefined ? [] : [[span('latest  ', 'dim'), ...latest]]),
  ];
}

function describeQuorum({ nodes, configuration, canElect, cutLinks }: ClusterOverview): string {
  const voters = nodes.filter(isVoter);
  if (voters.every((node) => node.isUnobserved)) return 'No node answers.';
  const respondingCount = voters.filter(({ state }) => state === 'running').length;
  const summary = `${respondingCount} of ${pluralize(voters.length, 'voter')} ${pluralizeNoun(respondingCount, 'is', 'are')} responding`;
  // A joint configuration needs a majority of both the old and the new voters, so no single number applies.
  if (configuration?.phase === 'joint') return `${summary}.`;
  if (canElect && cutLinks?.length) return `${summary}, but some links are cut.`;
  if (canElect) return `${summary}: enough to elect a leader.`;
  const quorumSize = getQuorumSize(voters.length);
  if (respondingCount >= quorumSize) return `${summary}, but cannot reach each other.`;
  return `${summary}. A quorum needs ${quorumSize}.`;
}

/** Renders the problems that fit; if not all do, only the first has a command. `moreHint` tells what is left out. */
export function fitProblems(
  overview: ClusterOverview,
  { columns, rows }: TerminalSize,
): { readonly lines: readonly Line[]; readonly moreHint: Line } {
  const problems = mergeBusyHosts(overview);
  const all = renderAllProblems(problems, overview, columns);
  if (all.length <= rows) return { lines: all, moreHint: [] };
  const brief = problems.map((problem, i) => ({
    ...problem,
    suggestions: problem.suggestions.slice(0, i === 0 ? 1 : 0),
  }));
  let count = brief.length;
  while (count > 1 && renderAllProblems(brief.slice(0, count), overview, columns).length > rows) count--;
  const hidden = count === problems.length ? 'details' : pluralize(problems.length - count, 'more problem');
  const lines = renderAllProblems(brief.slice(0, count), overview, columns).slice(0, rows);
  return { lines, moreHint: line(`press ! for ${hidden}`, 'note') };
}

/** Renders all problems, root cause first. */
export function renderAllProblems(
  problems: readonly Problem[],
  overview: ClusterOverview,
  columns: number,
): readonly Line[] {
  return problems.flatMap((problem) => renderProblem(problem, overview, columns));
}

/** Renders the message, then each suggested command on its own line so that it can be copied. */
function renderProblem(problem: Problem, overview: ClusterOverview, columns: number): readonly Line[] {
  const messageLines = wrapParagraph(problem.message, columns - INDENT.length);
  const wrap = (text: string) => {
    const indent = ' '.repeat(text.length - text.trimStart().length);
    const lines = wrapSuggestion(text.trimStart(), columns - INDENT.length - indent.length);
    return lines.map((each) => indent + each).join('\n');
  };
  const adviceText = renderOutput(renderAdvice(problem, overview, wrap));
  return [
    ...messageLines.map((text, i) => [span(i === 0 ? '! ' : INDENT, 'fatal'), span(text, 'bold')]),
    ...(adviceText === '' ? [] : adviceText.split('\n')).map((text) => line(INDENT + text)),
  ];
}

function wrapSuggestion(suggestion: string, columns: number): readonly string[] {
  const lines = renderSuggestions(suggestion).split('\n');
  return lines.flatMap((text) => {
    // A command starts in lowercase, or with a variable. Other lines are sentences.
    const wrap = /^ *([a-z]|[A-Z_]+=)/.test(text) ? wrapShellCommand : wrapParagraph;
    return wrap(text, columns);
  });
}

/** Returns an empty text if the members are not changing. */
export function describeMembershipChange(overview: ClusterOverview): string {
  const { configuration, nodes } = overview;
  if (configuration === null || configuration.phase === 'stable') return '';
  const changing = nodes.filter(({ part }) => part === 'joining' || part === 'leaving');
  const memberChanges = changing.map((node) => `${getNodeLabel(node)} is ${node.part}`);
  const awaitedNames = configuration.waitsFor.map((id) => getNodeLabelById(overview, id));
  const waitingText = awaitedNames.length === 0 ? '' : ` Waiting for ${awaitedNames.join(', ')}.`;
  const details = memberChanges.length === 0 ? '' : `: ${memberChanges.join(', ')}`;
  return `Membership change (${configuration.phase})${details}.${waitingText}`;
}

/** Renders the node versions during an upgrade, and the notes on the monitored system. */
export function renderUpgradeStatus(overview: ClusterOverview, columns: number): readonly Line[] {
  const notes = [...(isUpgrading(overview) ? describeUpgrade(overview) : []), ...(overview.system?.notes ?? [])];
  return notes.flatMap((text) => renderSuggestions(text).split('\n')).flatMap((text) => wrapToLines(text, columns));
}

/** The votes of an election go below it if they do not fit in `columns` beside it. */
export function renderClusterEvents(
  events: readonly ClusterEvent[],
  overview: ClusterOverview,
  columns = Number.POSITIVE_INFINITY,
): readonly Line[] {
  const times = events.map((event) => formatRecentTime(event.atMs, overview.atMs));
  const timeWidth = Math.max(0, ...times.map(({ length }) => length));
  const nameWidth = Math.max(0, ...events.map(({ node }) => measureText(node)));
  return events.flatMap((event, i) => {
    const text = [
      span(`${(times[i] ?? '').padStart(timeWidth)}  `, 'dim'),
      ...fitLine(line(event.node), nameWidth + 2),
      span(event.message, getEventStyle(event, overview)),
    ];
    if (event.votes === undefined) return [text];
    const votes = describeVotes(event.votes);
    const joined = [...text, span(`; ${votes}`)];
    if (measureLine(joined) <= columns) return [joined];
    return [text, ...wrapParagraph(votes, columns - INDENT.length).map((piece) => line(INDENT + piece))];
  });
}

export function describeVotes(votes: NonNullable<ClusterEvent['votes']>): string {
  const names = votes.map(({ name }) => name).sort(compareNaturally);
  return `votes seen: ${names.join(' ')}`;
}

/** A failure is red, and a sign of trouble is orange, but only while that trouble lasts. */
export function getEventStyle(event: ClusterEvent, { nodes, events, problems, canWrite }: ClusterOverview): Style {
  const later = events.filter(({ atMs }) => atMs > event.atMs);
  if (isKind(event, 'failed')) {
    const isDown = nodes.some(
      (node) => getNodeLabel(node) === event.node && node.state !== 'running' && node.part !== 'removed',
    );
    const hasReturned = later.some((each) => each.node === event.node && isKind(each, 'started', 'recovered'));
    return isDown && !hasReturned ? 'fatal' : 'plain';
  }
  if (!isKind(event, 'leaderless', 'stalled', 'slow-disk', 'fault')) return 'plain';
  const hasProblem = problems.some((problem) => event.node === '' || problem.nodes.includes(event.node));
  const isOver = later.some((each) => isKind(each, 'elected', 'faults-ended'));
  return (hasProblem || !canWrite) && !isOver ? 'note' : 'plain';
}

export function renderLocks({ locks, atMs, nodes }: ClusterOverview, rows: number): readonly Line[] {
  if (locks === undefined || rows < 1) return [];
  const describeHolder = ({ owner, sinceMs, token }: LockHolder) =>
    `${owner} since ${formatRecentTime(sinceMs, atMs)} (token ${token})`;
  const formatLockName = (name: string) => {
    // `raft node may-stop` reserves the right to stop a node by taking a specially named lock.
    const reservedNode = parseReservationName(name);
    return reservedNode === undefined ? name : `to stop ${getNodeLabelById({ nodes }, reservedNode.id)}`;
  };
  // `locks.first` lists only the first few locks. If some are not shown, the last row gives the total.
  const lines = locks.first
    .slice(0, locks.count > rows ? rows - 1 : rows)
    .map((lock) => [
      span('Lock '),
      span(formatLockName(lock.name), 'bold'),
      span(`: ${formatLockHolders(lock, describeHolder)}${lock.waiting === 0 ? '' : `, ${lock.waiting} waiting`}`),
    ]);
  const totalLine = line(`${pluralize(locks.count, 'lock')} in total: ${suggest('lock', [{ list: true }])}`, 'dim');
  return lines.length === locks.count ? lines : [...lines, totalLine];
}
