import type { ClusterOverview } from '../health/overview.ts';
import type { Phase } from '../monitor/timeline/phase.ts';
import type { ThroughputStep } from '../monitor/timeline/timeline.ts';
import { type Lane, type Period, SILENCE_BEFORE_DOWN_MS, Timeline } from '../monitor/timeline/timeline.ts';

/** Builds each node's periods and the write throughput from the first overview on, corrected with hindsight. */
export function buildRecordedTimeline(
  intervalMs: number,
  overviews: readonly ClusterOverview[],
): { readonly lanes: readonly Lane[]; readonly steps: readonly ThroughputStep[] } {
  const timeline = new Timeline({ intervalMs });
  for (const overview of overviews) timeline.add(overview);
  const recordingStartMs = overviews[0]?.atMs ?? 0;
  const endsAfterStart = ({ toMs }: Period | ThroughputStep) => toMs > recordingStartMs;
  const lanes = timeline.lanes.map((lane) => {
    const periods = lane.periods
      .filter(endsAfterStart)
      .map((period) => ({ ...period, fromMs: Math.max(recordingStartMs, period.fromMs) }));
    return { ...lane, periods: refineOutageStarts(absorbBriefSilences(periods), lane, overviews) };
  });
  return { lanes, steps: timeline.steps.filter(endsAfterStart) };
}

/** Merges a brief unresponsive period into the down or paused period that follows it. */
function absorbBriefSilences(periods: readonly Period[]): readonly Period[] {
  return periods.flatMap((period, i) => {
    const [previous, next] = [periods[i - 1], periods[i + 1]];
    const isBriefSilence = ({ fromMs, toMs, phase }: Period) =>
      phase === 'silent' && toMs - fromMs < SILENCE_BEFORE_DOWN_MS;
    if (next !== undefined && isBriefSilence(period) && isDownOrPaused(next.phase)) return [];
    return previous !== undefined && isBriefSilence(previous) && isDownOrPaused(period.phase)
      ? [{ ...period, fromMs: previous.fromMs }]
      : [period];
  });
}

function isDownOrPaused(phase: Phase): boolean {
  return phase === 'down' || phase === 'paused';
}

/** Corrects when each outage of a node started, using the time at which the next leader last heard from that node. */
function refineOutageStarts(
  periods: readonly Period[],
  { id, url }: Lane,
  overviews: readonly ClusterOverview[],
): readonly Period[] {
  const startTimes = periods.map((period) => {
    if (!isDownOrPaused(period.phase) && period.phase !== 'silent') return period.fromMs;
    const samples = overviews.flatMap(({ atMs, nodes }) => {
      const node = nodes.find((each) => (id === null ? each.url === url : each.id === id));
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
