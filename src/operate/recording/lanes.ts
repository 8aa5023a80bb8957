import type { ClusterOverview } from '../health/overview.ts';
import type { Phase } from '../monitor/timeline/phase.ts';
import type { ThroughputStep } from '../monitor/timeline/steps.ts';
import { type Lane, type Period, SILENCE_BEFORE_DOWN_MS, Timeline } from '../monitor/timeline/timeline.ts';

/** What the nodes did from the first overview on, with what was known only later. */
export function watched(
  intervalMs: number,
  overviews: readonly ClusterOverview[],
): { readonly lanes: readonly Lane[]; readonly steps: readonly ThroughputStep[] } {
  const timeline = new Timeline({ intervalMs });
  for (const overview of overviews) timeline.add(overview);
  const firstMs = overviews[0]?.atMs ?? 0;
  const isWatched = ({ toMs }: Period | ThroughputStep) => toMs > firstMs;
  const lanes = timeline.lanes.map((lane) => {
    const periods = lane.periods
      .filter(isWatched)
      .map((period) => ({ ...period, fromMs: Math.max(firstMs, period.fromMs) }));
    return { ...lane, periods: withLastContact(explained(periods), lane, overviews) };
  });
  return { lanes, steps: timeline.steps.filter(isWatched) };
}

function explained(periods: readonly Period[]): readonly Period[] {
  return periods.flatMap((period, i) => {
    const [before, next] = [periods[i - 1], periods[i + 1]];
    const isBrief = ({ fromMs, toMs, phase }: Period) =>
      phase === 'silent' && toMs - fromMs < SILENCE_BEFORE_DOWN_MS;
    if (next !== undefined && isBrief(period) && isEnd(next.phase)) return [];
    return before !== undefined && isBrief(before) && isEnd(period.phase)
      ? [{ ...period, fromMs: before.fromMs }]
      : [period];
  });
}

function isEnd(phase: Phase): boolean {
  return phase === 'down' || phase === 'paused';
}

/** The next leader knows when it last heard a node that does not answer any more. */
function withLastContact(
  periods: readonly Period[],
  { id, url }: Lane,
  overviews: readonly ClusterOverview[],
): readonly Period[] {
  const found = periods.map((period) => {
    if (!isEnd(period.phase) && period.phase !== 'silent') return period.fromMs;
    const silent = overviews.flatMap(({ atMs, nodes }) => {
      const node = nodes.find((each) => (id === null ? each.url === url : each.id === id));
      const isIn =
        atMs > period.fromMs && atMs <= period.toMs && node !== undefined && node.state !== 'running';
      return isIn ? [{ atMs, lastContactMs: node.lastContactMs }] : [];
    });
    const told = silent.find(({ lastContactMs }) => lastContactMs !== null);
    const heardMs = told === undefined ? 0 : told.atMs - (told.lastContactMs ?? 0);
    return Math.min(silent[0]?.atMs ?? period.fromMs, Math.max(heardMs, period.fromMs));
  });
  return periods.map((period, i) => {
    const [fromMs = period.fromMs, nextMs] = [found[i], found[i + 1]];
    const isJoined = periods[i + 1]?.fromMs === period.toMs;
    return { ...period, fromMs, toMs: isJoined && nextMs !== undefined ? nextMs : period.toMs };
  });
}
