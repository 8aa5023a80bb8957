import { SECOND_MS } from '../../lib/time.ts';
import type { History } from '../../raft/stats.ts';
import { leaderships } from './leaderships.ts';
import { isRunning, type ObservedNode } from './observation.ts';
import type { ClusterOverview } from './overview.ts';

/**
 * What the nodes remember of the last minute. Several may have led. One that has ended since then has taken its numbers with
 * it, so those seconds are unknown.
 */
export function lastMinute(
  nodes: readonly ObservedNode[],
  { atMs, events }: Pick<ClusterOverview, 'atMs' | 'events'>,
): ClusterOverview['history'] {
  const writes = together(
    nodes,
    ({ commandsPerSecond }) => commandsPerSecond,
    (a, b) => a + b,
  );
  const forgotten = leaderships({ atMs, events }).filter(({ node, fromMs }) => {
    const isSame = nodes.some((each) => each.name === node && isRunning(each));
    return (
      !isSame ||
      events.some((event) => event.type === 'started' && event.node === node && event.atMs > fromMs)
    );
  });
  const isForgotten = (secondMs: number): boolean =>
    forgotten.some(({ fromMs, toMs }) => secondMs > fromMs && secondMs - SECOND_MS < toMs);
  return {
    writesPerSecond: writes.map((value, i) =>
      value === 0 && isForgotten(atMs - (writes.length - 1 - i) * SECOND_MS) ? null : value,
    ),
    commitP99Ms: together(nodes, ({ commitP99Ms }) => commitP99Ms, Math.max),
  };
}

/** Combines one value per second from all nodes. */
function together(
  nodes: readonly ObservedNode[],
  valuesOf: (history: History) => readonly (number | null)[],
  join: (a: number, b: number) => number,
): readonly (number | null)[] {
  const all = nodes.filter(isRunning).map(({ report }) => valuesOf(report.stats.history));
  const length = Math.max(0, ...all.map((values) => values.length));
  return Array.from({ length }, (_, i) => {
    // The last value of each list is the newest.
    const known = all.map((values) => values.at(i - length) ?? null).filter((value) => value !== null);
    return known.length === 0 ? null : known.reduce((a, b) => join(a, b));
  });
}
