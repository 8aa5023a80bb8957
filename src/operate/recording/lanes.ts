import type { TimeSpan } from '../health/leaderships.ts';
import type { ClusterOverview, NodeOverview } from '../health/overview.ts';
import type { Phase, PhasePeriod } from '../monitor/timeline/phase.ts';
import type { ThroughputStep } from '../monitor/timeline/timeline.ts';
import { findLaneNode, type Lane, SILENCE_BEFORE_DOWN_MS, Timeline } from '../monitor/timeline/timeline.ts';
import { isOutagePhase } from './failures.ts';
import { findLeadershipPeriods } from './interruptions.ts';

/**
 * Builds the timeline of a recording. Each lane shows one node's phases over time, and `steps` shows the cluster's
 * write throughput. Unlike the live timeline, this one uses later overviews to correct when each outage started.
 */
export function buildRecordedTimeline(
  intervalMs: number,
  overviews: readonly ClusterOverview[],
): { readonly lanes: readonly Lane[]; readonly steps: readonly ThroughputStep[] } {
  const timeline = new Timeline({ intervalMs });
  for (const overview of overviews) timeline.add(overview);
  const recordingStartMs = overviews[0]?.atMs ?? 0;
  const endsAfterStart = ({ toMs }: TimeSpan) => toMs > recordingStartMs;
  const lanes = timeline.lanes.map((lane) => {
    const periods = lane.periods
      .filter(endsAfterStart)
      .map((period) => ({ ...period, fromMs: Math.max(recordingStartMs, period.fromMs) }));
    const findStart: FindStart = (period, previous) =>
      period.phase === 'no-contact' && previous?.phase === 'leader'
        ? Math.max(findIsolationStart(period, lane, overviews), previous.fromMs)
        : findOutageStart(period, lane, overviews);
    return { ...lane, periods: moveStarts(joinPeriods(periods), findStart) };
  });
  return { lanes: alignContactLosses(lanes, overviews), steps: timeline.steps.filter(endsAfterStart) };
}

/**
 * Joins adjacent periods that are one outage: those that a gap between polls has split, and a brief unresponsive
 * (`silent`) period with the down or paused period that follows it.
 */
function joinPeriods(periods: readonly PhasePeriod[]): readonly PhasePeriod[] {
  const joined: PhasePeriod[] = [];
  for (const period of periods) {
    const last = joined.at(-1);
    const isBriefSilence = last?.phase === 'silent' && last.toMs - last.fromMs < SILENCE_BEFORE_DOWN_MS;
    const isSameOutage =
      last?.phase === period.phase ? isOutagePhase(period.phase) : isBriefSilence && isDownOrPaused(period.phase);
    if (last?.toMs === period.fromMs && isSameOutage) joined[joined.length - 1] = { ...period, fromMs: last.fromMs };
    else joined.push(period);
  }
  return joined;
}

function isDownOrPaused(phase: Phase): boolean {
  return phase === 'down' || phase === 'paused';
}

/** Delays an outage's start to a leader's last contact with the node, but not past the outage's first poll. */
function findOutageStart(period: PhasePeriod, lane: Lane, overviews: readonly ClusterOverview[]): number {
  if (!isDownOrPaused(period.phase) && period.phase !== 'silent') return period.fromMs;
  const samples = listSamples(period, lane, overviews).filter(({ node }) => node.state !== 'running');
  return Math.min(samples[0]?.atMs ?? period.fromMs, Math.max(findLastHeardAtMs(samples) ?? 0, period.fromMs));
}

/**
 * An isolated leader steps down only after its successor is elected, which would hide the time without writes. So its
 * leadership ends when the successor last heard from it, but not before the last poll that saw it accept writes.
 */
function findIsolationStart(period: PhasePeriod, lane: Lane, overviews: readonly ClusterOverview[]): number {
  const lastHeardAtMs = findLastHeardAtMs(listSamples(period, lane, overviews)) ?? period.fromMs;
  const lastLed = overviews.findLast(
    ({ atMs, leader, writes }) => atMs <= period.fromMs && leader === lane.id && writes === 'accepted',
  );
  return Math.min(period.fromMs, Math.max(lastHeardAtMs, lastLed?.atMs ?? period.fromMs));
}

/**
 * If a poll finds no leader, the followers seem to have been without one since the previous poll. Delays these periods
 * to the end of the leadership, which is known more exactly.
 */
function alignContactLosses(lanes: readonly Lane[], overviews: readonly ClusterOverview[]): readonly Lane[] {
  const leaderships = findLeadershipPeriods(lanes);
  const findStart: FindStart = ({ phase, fromMs, toMs }, previous) => {
    if (phase !== 'no-contact' || previous?.phase !== 'follower') return fromMs;
    const poll = overviews.find((each, i) => overviews[i - 1]?.atMs === fromMs && each.leader === null);
    const ended = poll && leaderships.find((each) => each.toMs > fromMs && each.toMs <= Math.min(poll.atMs, toMs));
    return ended?.toMs ?? fromMs;
  };
  return lanes.map((lane) => ({ ...lane, periods: moveStarts(lane.periods, findStart) }));
}

type FindStart = (period: PhasePeriod, previous: PhasePeriod | undefined) => number;

/** Moves the start of each period, and with it the end of an adjacent period before it. */
function moveStarts(periods: readonly PhasePeriod[], findStart: FindStart): readonly PhasePeriod[] {
  const startTimes = periods.map((period, i) => findStart(period, periods[i - 1]));
  return periods.map((period, i) => {
    const [fromMs = period.fromMs, nextStartMs] = [startTimes[i], startTimes[i + 1]];
    const isAdjacent = periods[i + 1]?.fromMs === period.toMs;
    return { ...period, fromMs, toMs: isAdjacent && nextStartMs !== undefined ? nextStartMs : period.toMs };
  });
}

interface Sample {
  readonly atMs: number;
  readonly node: NodeOverview;
}

/** Lists what each poll during a period saw of a lane's node. */
function listSamples({ fromMs, toMs }: TimeSpan, lane: Lane, overviews: readonly ClusterOverview[]): readonly Sample[] {
  return overviews.flatMap((overview) => {
    const { atMs } = overview;
    const node = atMs > fromMs && atMs <= toMs ? findLaneNode(overview, lane) : undefined;
    return node === undefined ? [] : [{ atMs, node }];
  });
}

function findLastHeardAtMs(samples: readonly Sample[]): number | undefined {
  const sample = samples.find(({ node }) => node.lastContactMs !== null);
  return sample && sample.atMs - (sample.node.lastContactMs ?? 0);
}
