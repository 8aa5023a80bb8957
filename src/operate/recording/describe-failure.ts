import { sum } from '../../lib/math.ts';
import { formatDuration } from '../../lib/text/format.ts';
import { joinWithAnd } from '../../lib/text/pluralize.ts';
import { isKind } from '../health/event-kind.ts';
import type { TimeSpan } from '../health/leaderships.ts';
import type { ClusterEvent } from '../health/overview.ts';
import type { NodeFailure } from './failures.ts';
import {
  ELECTION_MS_MAX,
  formatOutageLength,
  type LeadershipPeriod,
  NOTICEABLE_GAP_MS,
  overlaps,
  type WriteInterruptions,
} from './interruptions.ts';

/** An interval without a leader or, if both fields are undefined, an interval in which the leader refused writes. */
export interface ServiceGap extends TimeSpan {
  /** Undefined if the gap does not start with the loss of a leader. */
  readonly previousLeader: LeadershipPeriod | undefined;
  /** Undefined if the gap does not end with an election. */
  readonly nextLeader: LeadershipPeriod | undefined;
}

/**
 * The phrases for a failure that ended, and for one that lasted until the end of the recording. `no-contact`: the
 * node ran, but did not follow the leader. `cut-off`: an observed network partition.
 */
const FAILURE_PHRASES: Readonly<Record<NodeFailure['reason'], readonly [ended: string, ongoing: string]>> = {
  down: ['was down', 'went down'],
  restarted: ['restarted', 'restarted'],
  paused: ['was paused', 'was paused'],
  silent: ['did not answer', 'stopped answering'],
  starting: ['was starting', 'was starting'],
  'no-contact': ['had no contact with the leader', 'lost contact with the leader'],
  'cut-off': ['was cut off', 'was cut off'],
};

/** Describes which nodes failed, for how long, and the effect on writes. Pass `gap` if the failure caused one. */
export function describeNodeFailure(
  failure: NodeFailure,
  gap: ServiceGap | undefined,
  interruptions: WriteInterruptions,
  recordingEndMs: number,
): string {
  const { names, reason, otherSideCount, fromMs, toMs } = failure;
  const leaderName = gap?.previousLeader?.name;
  const [endedPhrase, ongoingPhrase] = FAILURE_PHRASES[reason];
  const tensed = toMs === undefined ? ongoingPhrase : endedPhrase;
  const isLeaderIncluded = leaderName !== undefined && names.includes(leaderName);
  const phrase = isLeaderIncluded ? tensed.replace('the leader', 'the majority') : tensed;
  const subject = joinWithAnd(names.toSorted().map((name) => (name === leaderName ? `${name} (the leader)` : name)));
  const otherSideText =
    reason === 'cut-off' ? ` from the other ${otherSideCount === 1 ? 'node' : `${otherSideCount} nodes`}` : '';
  const durationText = toMs === undefined ? '' : ` ${describeDurations(failure)}`;
  const sentence = `${subject} ${names.length > 1 ? phrase.replace(/^was /, 'were ') : phrase}${otherSideText}${durationText}.`;
  // If it is unknown when a node went down, writes may have stopped earlier than the lanes show.
  const isStartUnknown = reason === 'restarted' && failure.durationsMs.includes(0);
  if (gap !== undefined) {
    const successorNote = didSuccessorFail(failure, gap) ? ' It failed right after that.' : '';
    return `${sentence} ${describeGapOutcome(gap, interruptions, isStartUnknown)}${successorNote}`;
  }
  const span = { fromMs, toMs: toMs ?? recordingEndMs };
  // Spans that only touch count as overlapping: one poll may show both the end of a failure and its effect on writes.
  const isInterrupted = [...interruptions.refusedSpans, ...interruptions.unknownSpans].some(
    (each) => each.fromMs <= span.toMs && each.toMs >= span.fromMs,
  );
  if (isInterrupted || isStartUnknown) return sentence;
  const isPartitioned = reason === 'cut-off' || reason === 'no-contact';
  return `${sentence} ${isPartitioned ? 'The others still accepted writes.' : 'Writes were still possible.'}`;
}

/** Whether the next leader is one of the failed nodes, and was elected before its own outage rather than after it. */
function didSuccessorFail({ names, durationsMs, fromMs }: NodeFailure, { nextLeader }: ServiceGap): boolean {
  if (nextLeader === undefined) return false;
  const outageMs = durationsMs[names.indexOf(nextLeader.name)];
  return outageMs !== undefined && nextLeader.toMs < fromMs + outageMs;
}

/** A period has no length if only one poll saw it, and no report shows when it began. */
function describeDurations({ durationsMs, reason }: NodeFailure): string {
  const [shortestMs, longestMs] = [Math.min(...durationsMs), Math.max(...durationsMs)];
  const [shortest, longest] = [formatDuration(shortestMs, 'precise'), formatDuration(longestMs, 'precise')];
  if (reason === 'restarted' && shortestMs === 0) return 'after an unknown downtime';
  if (reason === 'restarted')
    return `after at most ${formatDuration(Math.max(longestMs, NOTICEABLE_GAP_MS), 'precise')} of downtime`;
  if (longestMs < NOTICEABLE_GAP_MS) return 'briefly';
  if (shortestMs < NOTICEABLE_GAP_MS) return `for up to ${longest}`;
  return shortest === longest ? `for ${longest}` : `for ${shortest} to ${longest}`;
}

export function isSeamlessTakeover(gap: ServiceGap, { refusedSpans }: WriteInterruptions): boolean {
  const { previousLeader, nextLeader, fromMs, toMs } = gap;
  if (!previousLeader || !nextLeader || nextLeader.name === previousLeader.name) return false;
  return toMs - fromMs < NOTICEABLE_GAP_MS && !refusedSpans.some((each) => overlaps(each, gap));
}

/** Describes a service gap that no node failure explains. `events` are newest first. */
export function describeUnexplainedGap(
  gap: ServiceGap,
  interruptions: WriteInterruptions,
  events: readonly ClusterEvent[],
): string {
  const { previousLeader, nextLeader, fromMs } = gap;
  const outcomeText = describeGapOutcome(gap, interruptions);
  if (previousLeader === undefined) return outcomeText;
  if (isSeamlessTakeover(gap, interruptions))
    return `${nextLeader?.name} took over from ${previousLeader.name}. Writes were still possible.`;
  // Only the node itself knows why it stepped down.
  const next = events.findLast(
    ({ type, node, atMs, term }) =>
      type === 'role' && node === previousLeader.name && atMs > previousLeader.fromMs && term !== previousLeader.term,
  );
  const isStepDown = next !== undefined && !isKind(next, 'elected') && next.atMs - fromMs < ELECTION_MS_MAX;
  return `${previousLeader.name} ${isStepDown ? next.message : 'lost its leadership'}. ${outcomeText}`;
}

function describeGapOutcome(
  gap: ServiceGap,
  { refusedSpans, unknownSpans }: WriteInterruptions,
  isStartUnknown = false,
): string {
  const { previousLeader, nextLeader, fromMs, toMs } = gap;
  const refusedMs = sum(refusedSpans.filter((each) => overlaps(each, gap)).map((each) => each.toMs - each.fromMs));
  const isPartlyUnknown = unknownSpans.some((each) => overlaps(each, gap));
  const refusal = `Writes were unavailable for${isStartUnknown || isPartlyUnknown ? ' at least' : ''}`;
  if (previousLeader === undefined && nextLeader === undefined)
    return `${refusal} ${formatOutageLength(toMs - fromMs)}.`;
  if (nextLeader === undefined)
    return refusedMs === 0 ? 'There has been no leader since then.' : 'Writes have been unavailable since then.';
  const { name } = nextLeader;
  const verb =
    previousLeader === undefined ? 'was elected' : previousLeader.name === name ? 'was re-elected' : 'took over';
  if (refusedMs > 0) return `${refusal} ${formatOutageLength(refusedMs)}, until ${name} ${verb}.`;
  if (isPartlyUnknown || isStartUnknown) return `${name} ${verb}.`;
  return `${name} ${verb} ${toMs - fromMs < NOTICEABLE_GAP_MS ? 'immediately' : `after ${formatOutageLength(toMs - fromMs)}`}.`;
}
