// Turns a recording into a plain-language account of what happened: failures, leader changes and their effect on
// writes. The inputs are overviews (the cluster's state at each poll) and lanes (one per node: the periods
// in which it was in each phase, such as leader, follower or down).

import { sum } from '../../lib/math.ts';
import { formatDuration } from '../../lib/text/format.ts';
import { joinWithAnd, pluralize } from '../../lib/text/pluralize.ts';
import { mergeBusyHosts } from '../health/busy-hosts.ts';
import { describeWriteAvailability, getNodeLabel } from '../health/describe-overview.ts';
import { isKind, NETWORK_HEALED } from '../health/event-kind.ts';
import type { TimeSpan } from '../health/leaderships.ts';
import type { ClusterEvent, ClusterOverview, NodeOverview, Problem, ProblemCode } from '../health/overview.ts';
import { classifyPhase } from '../monitor/timeline/phase.ts';
import type { Lane } from '../monitor/timeline/timeline.ts';
import {
  describeNodeFailure,
  describeUnexplainedGap,
  isSeamlessTakeover,
  type ServiceGap,
} from './describe-failure.ts';
import { describePhases } from './describe-phases.ts';
import { findNodeFailures, isOutagePhase, type NodeFailure, type RecordedPeriod } from './failures.ts';
import {
  ELECTION_MS_MAX,
  findLeadershipPeriods,
  findWriteInterruptions,
  formatOutageLength,
  type LeadershipPeriod,
  overlaps,
  type WriteInterruptions,
} from './interruptions.ts';
import { findUnobservedSpans, listAllEvents, omitRemovedNodes, type UnobservedSpan } from './polls.ts';

export interface NarrativeEvent {
  /** The Unix time of the event. */
  readonly atMs: number;
  readonly text: string;
}

/** Returns the events of a recording in chronological order. The lanes must start at the first overview. */
export function buildNarrative(
  lanes: readonly Lane[],
  allOverviews: readonly ClusterOverview[],
): readonly NarrativeEvent[] {
  const overviews = omitRemovedNodes(allOverviews);
  const [first, last] = [overviews[0], overviews.at(-1)];
  if (first === undefined || last === undefined) return [];
  const leaderships = findLeadershipPeriods(lanes);
  const interruptions = findWriteInterruptions(lanes, overviews);
  const unobservedSpans = findUnobservedSpans(overviews);
  const gaps = findServiceGaps(leaderships, interruptions, { fromMs: first.atMs, toMs: last.atMs }).filter(
    (gap) =>
      interruptions.refusedSpans.some((span) => overlaps(span, gap)) ||
      !unobservedSpans.some((span) => !span.isReported && overlaps(span, gap)),
  );
  const clusterEvents = listAllEvents(overviews).filter(({ atMs }) => atMs > first.atMs);
  const faults = clusterEvents
    .filter(({ type }) => type === 'fault')
    .map((fault, i, all) => ({ ...fault, atMs: findEffectTime(fault, all[i - 1], lanes) }));
  const unexplainedGaps = new Set(gaps);
  const failureEvents = findNodeFailures(lanes, overviews, leaderships).map((failure): NarrativeEvent => {
    const gap = gaps.find((each) => unexplainedGaps.has(each) && didCauseGap(failure, each, lanes.length));
    if (gap !== undefined) unexplainedGaps.delete(gap);
    return {
      atMs: findListingTime(failure, faults),
      text: describeNodeFailure(failure, gap, interruptions, last.atMs),
    };
  });
  const events: readonly NarrativeEvent[] = [
    // Faults and failures come first, so that at equal times the cause sorts before its effect.
    ...faults.map((fault) => ({
      atMs: fault.atMs,
      text: isKind(fault, 'faults-ended') ? 'Fault injection ends.' : `Fault: ${fault.message}.`,
    })),
    ...unobservedSpans.map(describeUnobservedSpan),
    ...failureEvents,
    ...[...unexplainedGaps].map((gap) => ({
      atMs: isSeamlessTakeover(gap, interruptions) ? gap.toMs : gap.fromMs,
      text: describeUnexplainedGap(gap, interruptions, clusterEvents),
    })),
    ...interruptions.unknownSpans.map(describeUnknownSpan),
    ...collectClusterEvents(clusterEvents),
    ...collectLastingProblems(overviews),
  ];
  return [
    describeStart(first),
    ...events.toSorted((a, b) => a.atMs - b.atMs).map(({ atMs, text }) => ({ atMs, text })),
    ...(last === first ? [] : [describeEnd(last)]),
  ];
}

/** A failure is dated to the last contact with the node, which can be this long before the fault that caused it. */
const FAULT_LAG_MS_MAX = 500;

/** A kill or a pause is logged before its signal is sent. Returns when it had stopped its nodes, if before `next`. */
function findEffectTime(
  { atMs, message }: ClusterEvent,
  next: ClusterEvent | undefined,
  lanes: readonly Lane[],
): number {
  const [, allBut, names = '', verb] = /^(all nodes but )?(.+) (?:is|are) (paused|killed)\b/.exec(message) ?? [];
  const window = { fromMs: atMs, toMs: Math.min(atMs + ELECTION_MS_MAX, next?.atMs ?? Number.POSITIVE_INFINITY) };
  const outages = lanes
    .filter(({ name }) => names.split(', ').includes(name) === (allBut === undefined))
    .map(({ periods }) =>
      periods.find((each) => each.phase === (verb === 'paused' ? verb : 'down') && overlaps(each, window)),
    );
  return Math.max(atMs, ...outages.map((each) => each?.fromMs ?? atMs));
}

/** Returns when all nodes of a failure had failed, or the time of the nearest fault if that follows shortly. */
function findListingTime(
  { fromMs: firstMs, lastFromMs: fromMs = firstMs, toMs = Number.POSITIVE_INFINITY }: NodeFailure,
  faults: readonly ClusterEvent[],
): number {
  const [lagMs = 0] = faults.map(({ atMs }) => atMs - fromMs).sort((a, b) => Math.abs(a) - Math.abs(b));
  return lagMs > 0 && lagMs < Math.min(FAULT_LAG_MS_MAX, toMs - fromMs) ? fromMs + lagMs : fromMs;
}

/** Returns the periods without a leader, plus those in which writes were refused although the leader stayed. */
function findServiceGaps(
  leaderships: readonly LeadershipPeriod[],
  { refusedSpans }: WriteInterruptions,
  recordingSpan: TimeSpan,
): readonly ServiceGap[] {
  const leaderGaps = [undefined, ...leaderships].flatMap((previous, i): readonly ServiceGap[] => {
    const successor = leaderships[i];
    const span = { fromMs: previous?.toMs ?? recordingSpan.fromMs, toMs: successor?.fromMs ?? recordingSpan.toMs };
    // A gap precedes the first leader and follows each former leader. One that was removed has no `nextPhase`.
    const isLeaderGap =
      previous === undefined
        ? successor !== undefined && span.toMs > span.fromMs
        : successor !== undefined || previous.nextPhase !== undefined;
    return isLeaderGap ? [{ ...span, previousLeader: previous, nextLeader: successor }] : [];
  });
  const withoutLeaderChange = refusedSpans.filter((each) => !leaderGaps.some((gap) => overlaps(each, gap)));
  return [
    ...leaderGaps,
    ...withoutLeaderChange.map((span) => ({ ...span, previousLeader: undefined, nextLeader: undefined })),
  ];
}

/** A failure explains a gap that starts during it or just before, if the leader or at least half of the nodes failed. */
function didCauseGap(failure: NodeFailure, gap: ServiceGap, nodeCount: number): boolean {
  const { fromMs, toMs, previousLeader, nextLeader } = gap;
  const { names } = failure;
  const isFirstElection = previousLeader === undefined && nextLeader !== undefined;
  // Recovered nodes elect a leader quickly. If the gap lasts longer than that, it has another cause too.
  const outlastsFailure = toMs - (failure.toMs ?? toMs) > ELECTION_MS_MAX;
  const isConcurrent = failure.fromMs <= Math.max(fromMs, toMs) && fromMs <= (failure.toMs ?? fromMs);
  if (isFirstElection || outlastsFailure || !isConcurrent) return false;
  const didLeaderFail = previousLeader !== undefined && names.includes(previousLeader.name);
  return Math.abs(fromMs - failure.fromMs) <= ELECTION_MS_MAX && (didLeaderFail || 2 * names.length >= nodeCount);
}

function describeStart(first: ClusterOverview): NarrativeEvent {
  const leader = first.nodes.find(({ id }) => id !== null && id === first.leader);
  const leaderSentence = leader === undefined ? 'There is no leader.' : `${getNodeLabel(leader)} is the leader.`;
  const opening = `The recording starts with ${pluralize(first.nodes.length, 'node')}.`;
  return { atMs: first.atMs, text: [opening, leaderSentence, ...describeOutages(first)].join(' ') };
}

function describeEnd(last: ClusterOverview): NarrativeEvent {
  const { atMs, nodes } = last;
  const outageSentences = describeOutages(last);
  const laggingNodes = nodes.filter((node) => !isOutagePhase(classifyPhase(node, last)) && isBehind(node));
  const sentences = ['The recording ends.', ...outageSentences];
  const unknownNames = nodes.filter((node) => node.isUnobserved).map(getNodeLabel);
  if (unknownNames.length > 0) sentences.push(`The state of ${joinWithAnd(unknownNames)} is unknown.`);
  else if (laggingNodes.length > 0)
    sentences.push(`${joinWithAnd(laggingNodes.map(getNodeLabel))} had not caught up yet.`);
  else if (outageSentences.length === 0)
    sentences.push(
      nodes.length === 1 ? 'The node is running.' : `All ${nodes.length} nodes are running and up to date.`,
    );
  return { atMs, text: [...sentences, describeWriteAvailability(last)].join(' ') };
}

/** The lag at which a follower counts as behind. Systems such as etcd report lag only in entries. */
const LAG_THRESHOLD_MS = 1_000;
const LAG_THRESHOLD_ENTRIES = 1_000;

function isBehind({ lagMs, lagEntries }: NodeOverview): boolean {
  return lagMs === null ? (lagEntries ?? 0) >= LAG_THRESHOLD_ENTRIES : lagMs >= LAG_THRESHOLD_MS;
}

function describeOutages(overview: ClusterOverview): readonly string[] {
  const nodes = overview.nodes.filter((node) => !node.isUnobserved);
  return describePhases(
    nodes.map((node) => [getNodeLabel(node), classifyPhase(node, overview)]),
    overview.leader !== null,
  );
}

function describeUnknownSpan({ fromMs, toMs }: TimeSpan): NarrativeEvent {
  return {
    atMs: fromMs,
    text: `For ${formatDuration(toMs - fromMs, 'precise')}, it is unknown whether writes were possible.`,
  };
}

function describeUnobservedSpan({ fromMs, toMs, isReported, isContactLost }: UnobservedSpan): NarrativeEvent {
  const cause = isContactLost ? 'The recording host lost contact with the cluster' : 'Nothing was recorded';
  const sourceText = isReported ? ' The page shows what the nodes later reported about this time.' : '';
  return { atMs: fromMs, text: `${cause} for ${formatDuration(toMs - fromMs, 'precise')}.${sourceText}` };
}

/** `events` are newest first. */
function collectClusterEvents(events: readonly ClusterEvent[]): readonly NarrativeEvent[] {
  const eventsByKey = new Map<string, NarrativeEvent>();
  for (const event of events.toReversed()) {
    const { atMs, type, node, message, index } = event;
    if (index !== undefined && isRejoinStep(event, events)) continue;
    // In recordings of earlier releases, a configuration has no index, and `node` is the node that reported it.
    if (type === 'configuration')
      eventsByKey.set(`${index ?? message}`, { atMs, text: `${(index !== undefined && node) || 'The'} ${message}.` });
    if (message === NETWORK_HEALED) eventsByKey.set(`${atMs} ${message}`, { atMs, text: 'The network was healed.' });
    if (isKind(event, 'other', 'healed')) eventsByKey.set(`${atMs} ${node}`, { atMs, text: `${node} ${message}.` });
  }
  return [...eventsByKey.values()];
}

/** Membership changes of a node that are this close to its `healed` event are part of rejoining. */
const REJOIN_MS_MAX = 5_000;

/** A damaged node is removed and added again in several steps. Only the last one, its new role, is worth a line. */
function isRejoinStep(change: ClusterEvent, events: readonly ClusterEvent[]): boolean {
  const healed = events.find((each) => each.type === 'healed' && isNear(each, change));
  if (healed === undefined) return false;
  return (
    change.atMs < healed.atMs || change !== events.find((each) => each.index !== undefined && isNear(each, healed))
  );
}

function isNear(a: ClusterEvent, b: ClusterEvent): boolean {
  return a.node === b.node && Math.abs(a.atMs - b.atMs) < REJOIN_MS_MAX;
}

const PROBLEMS_SHOWN_IN_LANES: ReadonlySet<ProblemCode> = new Set([
  'leader-silent',
  'no-quorum',
  'no-leader',
  'partition',
  'node-paused',
  'node-down',
  'node-behind',
  'node-restarts',
  'frequent-elections',
]);

/** The narrative leaves out problems that last less than this. */
const PROBLEM_DURATION_MS_MIN = 3_000;

/** For some seconds after a pause, a node's timers look as late as those of a starved one. Its lane shows the pause. */
function omitPauseEchoes({ problems, nodes, events }: ClusterOverview): Pick<ClusterOverview, 'problems' | 'nodes'> {
  const isEcho = ({ code, nodes: names, delayMs = 0 }: Problem) =>
    code === 'starved' &&
    events.some(
      ({ node, pausedMs }) => names.includes(node) && pausedMs !== undefined && Math.abs(pausedMs - delayMs) <= 1,
    );
  return { nodes, problems: problems.filter((problem) => !isEcho(problem)) };
}

/** Collects the lasting problems that the lanes do not show, each at the time when it was first seen. */
function collectLastingProblems(overviews: readonly ClusterOverview[]): readonly NarrativeEvent[] {
  const eventsByKey = new Map<string, NarrativeEvent & { readonly lastSeenAtMs: number }>();
  for (const overview of overviews.filter(({ lostContact }) => lostContact === undefined))
    for (const { code, nodes, message } of mergeBusyHosts(omitPauseEchoes(overview))) {
      const { atMs } = overview;
      const key = `${code} ${nodes.join()}`;
      if (!PROBLEMS_SHOWN_IN_LANES.has(code))
        eventsByKey.set(key, { atMs, text: message, ...eventsByKey.get(key), lastSeenAtMs: atMs });
    }
  return [...eventsByKey.values()].filter(({ atMs, lastSeenAtMs }) => lastSeenAtMs - atMs >= PROBLEM_DURATION_MS_MIN);
}

/** Summarizes a recording in a sentence or two, starting with whether writes were possible. */
export function buildHeadline(lanes: readonly Lane[], overviews: readonly ClusterOverview[]): string {
  const { refusedSpans, unknownSpans } = findWriteInterruptions(lanes, overviews);
  const recordedMs = (overviews.at(-1)?.atMs ?? 0) - (overviews[0]?.atMs ?? 0);
  const isLowerBound =
    lanes.some(({ periods }) => hasUnknownLeaderDowntime(periods)) ||
    refusedSpans.some(({ fromMs, toMs }) => unknownSpans.some((each) => each.fromMs <= toMs && each.toMs >= fromMs));
  const sentences = [describeRefusals(refusedSpans.map(getDurationMs), unknownSpans.length > 0, isLowerBound)];
  if (unknownSpans.length > 0)
    sentences.push(
      `For ${formatDuration(sum(unknownSpans.map(getDurationMs)), 'precise')}, write availability is unknown.`,
    );
  if (overviews.at(-1)?.writes === 'refused') sentences.push('At the end, writes were unavailable.');
  sentences.push(`${describeLeaderChanges(findLeadershipPeriods(lanes))} in ${formatDuration(recordedMs)}.`);
  const unobservedMs = sum(findUnobservedSpans(overviews).map(getDurationMs));
  if (unobservedMs > 0)
    sentences.push(`Nothing was recorded for ${formatDuration(unobservedMs, 'precise')} of that time.`);
  return sentences.join(' ');
}

/** A restart has no length if no peer measured the downtime. */
function hasUnknownLeaderDowntime(periods: readonly RecordedPeriod[]): boolean {
  return periods.some((each, i) => each.isRestart && getDurationMs(each) === 0 && periods[i - 1]?.phase === 'leader');
}

function describeRefusals(durationsMs: readonly number[], hasUnknownSpans: boolean, isLowerBound: boolean): string {
  if (durationsMs.length === 0)
    return `${hasUnknownSpans || isLowerBound ? 'As far as is known, writes' : 'Writes'} were always possible.`;
  const total = `${isLowerBound ? 'at least ' : ''}${formatOutageLength(sum(durationsMs))}`;
  const longestNote = isLowerBound ? '' : `, at most ${formatOutageLength(Math.max(...durationsMs))} at a time`;
  return `Writes were unavailable for ${total}${durationsMs.length > 1 ? ` in total${longestNote}` : ''}.`;
}

function describeLeaderChanges(leaderships: readonly LeadershipPeriod[]): string {
  if (leaderships.length === 0) return 'There was no leader';
  const count = leaderships.slice(1).filter(({ name }, i) => name !== leaderships[i]?.name).length;
  return count === 0 ? 'The leader did not change' : `The leader changed ${count === 1 ? 'once' : `${count} times`}`;
}

function getDurationMs({ fromMs, toMs }: TimeSpan): number {
  return toMs - fromMs;
}
