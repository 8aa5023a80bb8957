import { formatRecentTime } from '../../../lib/sys/time-text.ts';
import { pluralize, pluralizeNoun } from '../../../lib/text/counted.ts';
import { formatDuration } from '../../../lib/text/format.ts';
import {
  describeFaultTolerance,
  describeWriteAvailability,
  getNodeLabel,
  getNodeLabelById,
  isVoter,
} from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview, Problem } from '../../../operate/health/overview.ts';
import { describeUpgrade, isUpgrading } from '../../../operate/health/upgrade.ts';
import { type Line, line, span, wrapPieces } from '../screen/line.ts';
import { wrapCommand, wrapWords } from '../screen/width.ts';

const INDENT = '  ';

/** How much room there is for the lines above the table. */
export interface HeaderLayout {
  readonly columns: number;
  /** How many rows the whole screen has. */
  readonly rows: number;
  /** The screen is so low that every line above the table costs a node its row. */
  readonly isLow: boolean;
}

/** What runs there, if it is not a cluster of this program. */
export function systemLines({ system }: ClusterOverview, { isLow }: HeaderLayout): readonly Line[] {
  return system === undefined || isLow ? [] : [line(system.title, 'bold')];
}

/** Whether the cluster accepts writes, how many nodes can fail, and who leads since when. */
export function healthLines(overview: ClusterOverview, { columns, isLow }: HeaderLayout): readonly Line[] {
  const { canWrite, leader, toleratedFailures } = overview;
  if (canWrite) {
    const health = [
      span('Writes are accepted.', 'healthy'),
      span(describeFaultTolerance(overview), toleratedFailures === 0 ? 'note' : 'plain'),
    ];
    if (isLow) return wrapPieces([...health, span(leaderWords(overview, 'short'))], columns, ' ');
    return [...wrapPieces(health, columns, ' '), line(leaderWords(overview))];
  }
  const isUnknown = overview.writes === 'unknown';
  const reason = leader === null ? 'no leader' : `${getNodeLabelById(overview, leader)} refuses them`;
  const sentence = isUnknown
    ? line(describeWriteAvailability(overview), 'note')
    : line(`Writes are not possible: ${reason}.`, 'fatal');
  if (isLow) return [sentence];
  return [sentence, line(leader === null ? turnoutWords(overview) : leaderWords(overview))];
}

function leaderWords(overview: ClusterOverview, length: 'short' | 'long' = 'long'): string {
  const { leader, leaderForMs, atMs } = overview;
  const name = leader === null ? 'none' : getNodeLabelById(overview, leader);
  if (leaderForMs === null || length === 'short') return `Leader: ${name}`;
  return `Leader: ${name} for ${formatDuration(leaderForMs, 'compact')}, since ${formatRecentTime(atMs - leaderForMs, atMs)}`;
}

/** Whether there are enough voters for an election. */
function turnoutWords({ nodes, configuration, canElect }: ClusterOverview): string {
  const voters = nodes.filter(isVoter);
  if (voters.length === 0) return 'No node answers.';
  const answering = voters.filter(({ state }) => state === 'running').length;
  const turnout = `${answering} of ${pluralize(voters.length, 'voter')} ${pluralizeNoun(answering, 'answers', 'answer')}`;
  // Then a majority of the old voters and one of the new ones are needed.
  if (configuration?.phase === 'joint') return `${turnout}.`;
  if (canElect) return `${turnout}: enough to elect a leader.`;
  const needed = Math.floor(voters.length / 2) + 1;
  if (answering >= needed) return `${turnout}, but they do not reach each other.`;
  return `${turnout}, ${needed} are needed to elect a leader.`;
}

/** The problems and what to type next; the first alone if all would take more than a quarter of the screen. */
export function problemLines(
  { problems }: ClusterOverview,
  { columns, rows, isLow }: HeaderLayout,
): readonly Line[] {
  const [first] = problems;
  const hidden = hiddenProblems({ problems }, { columns, rows });
  if (first === undefined || hidden === undefined) return allProblemLines(problems, columns);
  const brief = { ...first, suggestions: first.suggestions.slice(0, 1) };
  // On a low screen the sentence is cut at the end of the line.
  if (isLow) return linesOf(brief, Number.POSITIVE_INFINITY);
  const more = `${INDENT}${pluralize(hidden, 'more problem')}: press !`;
  return [...linesOf(brief, columns), ...(hidden === 0 ? [] : [line(more, 'dim')])];
}

/** How many problems there are besides the first, if there is only room for that one; undefined if there is room for all. */
export function hiddenProblems(
  { problems }: Pick<ClusterOverview, 'problems'>,
  { columns, rows }: Pick<HeaderLayout, 'columns' | 'rows'>,
): number | undefined {
  return allProblemLines(problems, columns).length <= rows / 4 ? undefined : problems.length - 1;
}

/** All problems, the root cause first. */
export function allProblemLines(problems: readonly Problem[], columns: number): readonly Line[] {
  return problems.flatMap((problem) => linesOf(problem, columns));
}

/** The sentence, and the commands below it, so that each can be copied. */
function linesOf({ message, suggestions }: Problem, columns: number): readonly Line[] {
  const sentence = wrapWords(message, columns - INDENT.length);
  return [
    ...sentence.map((text, i) => [span(i === 0 ? '! ' : INDENT, 'fatal'), span(text, 'note')]),
    ...suggestions
      .flatMap((text) => (/^[a-z]/.test(text) ? wrapCommand(text, columns - 2 * INDENT.length) : text))
      .map((text) => line(`${INDENT}${INDENT}${text}`, 'bold')),
  ];
}

/** A running change of members. The table shows it too, so a low screen shows problems instead. */
export function changeLines(
  overview: ClusterOverview,
  { columns, isLow }: Pick<HeaderLayout, 'columns' | 'isLow'>,
): readonly Line[] {
  const { configuration, nodes, problems } = overview;
  if (configuration === null || configuration.phase === 'stable') return [];
  if (isLow && problems.length > 0) return [];
  const who = nodes.flatMap((node) => {
    if (node.part === 'joining') return [`${getNodeLabel(node)} joins`];
    return node.part === 'leaving' ? [`${getNodeLabel(node)} leaves`] : [];
  });
  const names = configuration.waitsFor.map((id) => getNodeLabelById(overview, id));
  const waiting = names.length === 0 ? '' : ` Waiting for ${names.join(', ')}.`;
  const what = who.length === 0 ? '' : `: ${who.join(', ')}`;
  const text = `Changing members (${configuration.phase})${what}.${waiting}`;
  return wrapWords(text, isLow ? Number.POSITIVE_INFINITY : columns).map((piece) => line(piece, 'note'));
}

/** The versions of the nodes while the cluster is being upgraded. A low screen leaves the room to the nodes. */
export function upgradeLines(
  overview: ClusterOverview,
  { columns, isLow }: Pick<HeaderLayout, 'columns' | 'isLow'>,
): readonly Line[] {
  if (isLow || !isUpgrading(overview)) return [];
  return describeUpgrade(overview).flatMap((text) =>
    wrapWords(text, columns).map((piece) => line(piece, 'note')),
  );
}
