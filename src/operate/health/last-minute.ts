import { SECOND_MS } from '../../lib/time.ts';
import type { History } from '../../raft/stats.ts';
import { listLeaderships } from './leaderships.ts';
import { isRunning, type ObservedNode } from './observation.ts';
import type { ClusterOverview } from './overview.ts';

/**
 * Merges the nodes' per-second metrics of the last minute, during which several may have led. A leader loses its
 * metrics when it exits, so its seconds are null.
 */
export function buildRecentHistory(
  nodes: readonly ObservedNode[],
  { atMs, events }: Pick<ClusterOverview, 'atMs' | 'events'>,
): ClusterOverview['history'] {
  const writes = combineSeries(
    nodes,
    ({ commandsPerSecond }) => commandsPerSecond,
    (a, b) => a + b,
  );
  const lostPeriods = listLeaderships({ atMs, events }).filter(({ node, fromMs }) => {
    const isStillRunning = nodes.some((each) => each.name === node && isRunning(each));
    return (
      !isStillRunning ||
      events.some((event) => event.type === 'started' && event.node === node && event.atMs > fromMs)
    );
  });
  const isInLostPeriod = (secondMs: number): boolean =>
    lostPeriods.some(({ fromMs, toMs }) => secondMs > fromMs && secondMs - SECOND_MS < toMs);
  return {
    writesPerSecond: writes.map((value, i) =>
      value === 0 && isInLostPeriod(atMs - (writes.length - 1 - i) * SECOND_MS) ? null : value,
    ),
    commitP99Ms: combineSeries(nodes, ({ commitP99Ms }) => commitP99Ms, Math.max),
  };
}

/** Combines one per-second series from each running node into a single series. */
function combineSeries(
  nodes: readonly ObservedNode[],
  getSeries: (history: History) => readonly (number | null)[],
  combine: (a: number, b: number) => number,
): readonly (number | null)[] {
  const all = nodes.filter(isRunning).map(({ report }) => getSeries(report.stats.history));
  const length = Math.max(0, ...all.map((values) => values.length));
  return Array.from({ length }, (_, i) => {
    // Align the series at their ends, where the newest value is.
    const known = all.map((values) => values.at(i - length) ?? null).filter((value) => value !== null);
    return known.length === 0 ? null : known.reduce((a, b) => combine(a, b));
  });
}
