import type { TimeSpan } from '../health/leaderships.ts';
import type { ClusterOverview } from '../health/overview.ts';
import type { Phase, PhasePeriod } from '../monitor/timeline/phase.ts';
import type { ThroughputStep } from '../monitor/timeline/timeline.ts';
import { findLaneNode, type Lane, SILENCE_BEFORE_DOWN_MS, Timeline } from '../monitor/timeline/timeline.ts';
import { isOutagePhase } from './failures.ts';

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
    return { ...lane, periods: refineOutageStarts(joinPeriods(periods), lane, overviews) };
  });
  return { lanes, steps: timeline.steps.filter(endsAfterStart) };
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

/** Delays each outage's start to a leader's last contact with the node, but not past the outage's first poll. */
function refineOutageStarts(
  periods: readonly PhasePeriod[],
  lane: Lane,
  overviews: readonly ClusterOverview[],
): readonly PhasePeriod[] {
  const startTimes = periods.map((period) => {
    if (!isDownOrPaused(period.phase) && period.phase !== 'silent') return period.fromMs;
    const samples = overviews.flatMap((overview) => {
      const { atMs } = overview;
      const node = findLaneNode(overview, lane);
      const isInPeriod = atMs > period.fromMs && atMs <= period.toMs && node !== undefined && node.state !== 'running';
      return isInPeriod ? [{ atMs, lastContactMs: node.lastContactMs }] : [];
    });
    const firstWithContact = samples.find(({ lastContactMs }) => lastContactMs !== null);
    const lastHeardAtMs =
      firstWithContact === undefined ? 0 : firstWithContact.atMs - (firstWithContact.lastContactMs ?? 0);
    return Math.min(samples[0]?.atMs ?? period.fromMs, Math.max(lastHeardAtMs, period.fromMs));
  });
  return periods.map((period, i) => {
    const [fromMs = period.fromMs, nextStartMs] = [startTimes[i], startTimes[i + 1]];
    const isAdjacent = periods[i + 1]?.fromMs === period.toMs;
    return { ...period, fromMs, toMs: isAdjacent && nextStartMs !== undefined ? nextStartMs : period.toMs };
  });
}
