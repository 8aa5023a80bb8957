import { EVENTS_MAX } from '../health/cluster-events.ts';
import type { ClusterOverview } from '../health/overview.ts';

/** What a test did to a cluster. */
export interface Fault {
  /** In milliseconds since 1970. */
  readonly atMs: number;
  readonly words: string;
}

/** The overview with the faults among its events. */
export function withFaults(overview: ClusterOverview, faults: readonly Fault[]): ClusterOverview {
  const last = faults.slice(-EVENTS_MAX).map(({ atMs, words }) => ({
    atMs,
    node: 'test',
    type: 'fault' as const,
    message: words,
  }));
  const events = [...last, ...overview.events].toSorted((a, b) => b.atMs - a.atMs);
  return { ...overview, events: events.slice(0, EVENTS_MAX) };
}
