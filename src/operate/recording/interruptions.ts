// Finds the intervals of a recording in which the cluster could not accept writes.

import { formatDuration } from '../../lib/text/format.ts';
import { SECOND_MS } from '../../lib/time.ts';
import type { TimeSpan } from '../health/leaderships.ts';
import type { ClusterOverview } from '../health/overview.ts';
import type { Phase, PhasePeriod } from '../monitor/timeline/phase.ts';
import type { Lane } from '../monitor/timeline/timeline.ts';
import { findUnobservedSpans, listAllEvents } from './polls.ts';

/** When writes were refused, and when their availability is unknown. At all other times, they were accepted. */
export interface WriteInterruptions {
  readonly refusedSpans: readonly TimeSpan[];
  readonly unknownSpans: readonly TimeSpan[];
}

export interface LeadershipPeriod extends PhasePeriod {
  readonly name: string;
  /** The node's next state, such as follower or down. Undefined if it still led when the recording ended. */
  readonly nextPhase: Phase | undefined;
}

/** A shorter gap without a leader is left out, unless the new leader reports it as the result of a failure. */
export const NOTICEABLE_GAP_MS = 100;

/** The longest that an election takes if a majority is available. */
export const ELECTION_MS_MAX = 3_000;

/** How far the time of an event can be from the start or end of the outage that it belongs to. */
export const EVENT_LAG_MS_MAX = 500;

/** Leaderless spans come from `lanes` (each node's history), which are more exact than one overview per poll. */
export function findWriteInterruptions(
  lanes: readonly Lane[],
  overviews: readonly ClusterOverview[],
): WriteInterruptions {
  const leaderships = findLeadershipPeriods(lanes);
  // Ignore short unknown spans: every leader failure causes one, until the other nodes stop following the old leader.
  const unknownSpans = findUnknownSpans(overviews).filter(({ fromMs, toMs }) => toMs - fromMs > ELECTION_MS_MAX);
  const unreportedSpans = findUnobservedSpans(overviews).filter(({ isReported }) => !isReported);
  const leaderless = findLeaderlessSpans(leaderships, overviews).filter(
    (leaderlessSpan) => !unknownSpans.some((unknownSpan) => overlaps(leaderlessSpan, unknownSpan)),
  );
  const blindSpans = [...unreportedSpans, ...leaderless.filter((span) => isUnseenElection(span, overviews))];
  // If the entire host stalls, no poll sees it, and the leader keeps its term. Only its lane shows the pause.
  const leaderPauses = lanes.flatMap(({ name, periods }) =>
    periods
      .filter((period) => period.phase === 'paused')
      .filter((pause) => leaderships.some((each) => each.name === name && overlaps(each, pause)))
      .map(({ fromMs, toMs }) => ({ fromMs, toMs })),
  );
  const polled = mergeOverlapping(
    [...leaderless, ...leaderPauses, ...findRefusedSpans(overviews, leaderships)].filter(
      (span) => !blindSpans.some((each) => overlaps(each, span)),
    ),
  ).filter(({ fromMs, toMs }) => toMs - fromMs >= NOTICEABLE_GAP_MS);
  const failovers = findFailovers(overviews);
  const isMeasured = (span: TimeSpan) =>
    failovers.some(
      ({ fromMs, toMs }) =>
        span.fromMs >= fromMs - EVENT_LAG_MS_MAX &&
        span.toMs <= toMs + EVENT_LAG_MS_MAX &&
        overlaps(span, { fromMs, toMs }),
    );
  return {
    refusedSpans: mergeOverlapping([...polled.filter((span) => !isMeasured(span)), ...failovers]),
    unknownSpans: mergeOverlapping([
      ...unknownSpans.filter((unknownSpan) => !didCommitAdvance(unknownSpan, overviews)),
      ...blindSpans,
    ]),
  };
}

/** Formats the length of an outage: `73 ms`, `1.4 s`, `14 s`. */
export function formatOutageLength(ms: number): string {
  return formatDuration(ms, Math.round(ms) < SECOND_MS ? 'compact' : 'precise');
}

export function overlaps(a: TimeSpan, b: TimeSpan): boolean {
  return a.fromMs < b.toMs && b.fromMs < a.toMs;
}

/** Returns the gaps that new leaders measured after a failure. These can be too short for any poll to see. */
function findFailovers(overviews: readonly ClusterOverview[]): readonly TimeSpan[] {
  if (overviews.some(({ problems }) => problems.some(({ code }) => code === 'clock-differs'))) return [];
  const startMs = overviews[0]?.atMs ?? 0;
  return listAllEvents(overviews).flatMap(({ gap, isUnplanned }) =>
    isUnplanned && gap?.lengthMs && gap.toMs > startMs
      ? { fromMs: Math.max(startMs, gap.toMs - gap.lengthMs), toMs: gap.toMs }
      : [],
  );
}

/** etcd does not report when it elected a leader, so only a poll during a leaderless span shows that writes stopped. */
function isUnseenElection({ fromMs, toMs }: TimeSpan, overviews: readonly ClusterOverview[]): boolean {
  return (
    overviews[0]?.system !== undefined &&
    !overviews.some(({ atMs, writes }) => atMs >= fromMs && atMs <= toMs && writes !== 'accepted')
  );
}

function findLeaderlessSpans(
  leaderships: readonly LeadershipPeriod[],
  overviews: readonly ClusterOverview[],
): readonly TimeSpan[] {
  const [startMs, endMs] = [overviews[0]?.atMs ?? 0, overviews.at(-1)?.atMs ?? 0];
  return [...leaderships, undefined]
    .map((next, i) => ({ fromMs: leaderships[i - 1]?.toMs ?? startMs, toMs: next?.fromMs ?? endMs }))
    .filter(({ fromMs, toMs }) => toMs > fromMs);
}

/** Returns a span for each overview that shows refused writes. It ends at the next overview or new leader. */
function findRefusedSpans(
  overviews: readonly ClusterOverview[],
  leaderships: readonly LeadershipPeriod[],
): readonly TimeSpan[] {
  return overviews.flatMap(({ atMs, writes }, i) => {
    if (writes !== 'refused') return [];
    const nextLeadership = leaderships.find(({ fromMs }) => fromMs > atMs);
    const toMs = Math.min(overviews[i + 1]?.atMs ?? atMs, nextLeadership?.fromMs ?? Number.POSITIVE_INFINITY);
    return [{ fromMs: atMs, toMs }];
  });
}

function findUnknownSpans(overviews: readonly ClusterOverview[]): readonly TimeSpan[] {
  const unknownSpans: TimeSpan[] = [];
  for (const [i, { atMs, writes }] of overviews.entries()) {
    if (writes !== 'unknown') continue;
    const openSpan = overviews[i - 1]?.writes === 'unknown' ? unknownSpans.pop() : undefined;
    unknownSpans.push({ fromMs: openSpan?.fromMs ?? atMs, toMs: atMs });
  }
  return unknownSpans;
}

function didCommitAdvance({ fromMs, toMs }: TimeSpan, overviews: readonly ClusterOverview[]): boolean {
  const commitIndexes = overviews
    .filter(({ atMs }) => atMs >= fromMs && atMs <= toMs)
    .flatMap(({ nodes }) => {
      const indexes = nodes.flatMap(({ commitIndex }) => commitIndex ?? []);
      return indexes.length === 0 ? [] : [Math.max(...indexes)];
    });
  return (commitIndexes.at(-1) ?? 0) > (commitIndexes[0] ?? 0);
}

/** A merged span keeps the other properties of its earliest part. */
export function mergeOverlapping<S extends TimeSpan>(spans: readonly S[]): readonly S[] {
  const merged: S[] = [];
  for (const span of spans.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const last = merged.at(-1);
    if (last === undefined || span.fromMs > last.toMs) merged.push(span);
    else merged[merged.length - 1] = { ...last, toMs: Math.max(last.toMs, span.toMs) };
  }
  return merged;
}

/** Returns the leadership periods of all nodes in chronological order. */
export function findLeadershipPeriods(lanes: readonly Lane[]): readonly LeadershipPeriod[] {
  const leaderships = lanes.flatMap(({ name, periods }) => {
    const nodeLeaderships: LeadershipPeriod[] = [];
    for (const [i, period] of periods.entries()) {
      if (period.phase !== 'leader') continue;
      const [last, nextPhase] = [nodeLeaderships.at(-1), periods[i + 1]?.phase];
      // Merge periods of the same term: the node remained leader while it was not observed.
      if (last !== undefined && last.term === period.term)
        nodeLeaderships[nodeLeaderships.length - 1] = { ...last, toMs: period.toMs, nextPhase };
      else nodeLeaderships.push({ ...period, name, nextPhase });
    }
    return nodeLeaderships;
  });
  return leaderships.toSorted((a, b) => a.fromMs - b.fromMs);
}
