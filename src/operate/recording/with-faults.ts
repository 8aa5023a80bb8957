import { OVERVIEW_EVENTS_MAX } from '../health/cluster-events.ts';
import type { ClusterEvent, ClusterOverview } from '../health/overview.ts';

/** A fault that a test injected into a cluster. */
export interface InjectedFault {
  /** The Unix time of the injection. */
  readonly atMs: number;
  readonly description: string;
}

export function withFaultEvents(overview: ClusterOverview, faults: readonly InjectedFault[]): ClusterOverview {
  const faultEvents = faults
    .slice(-OVERVIEW_EVENTS_MAX)
    .map(({ atMs, description }) => ({ atMs, node: 'test', type: 'fault' as const, message: description }));
  return withEvents(overview, faultEvents);
}

/** Adds events that the nodes do not report. */
export function withEvents(overview: ClusterOverview, added: readonly ClusterEvent[]): ClusterOverview {
  const events = [...added, ...overview.events].toSorted((a, b) => b.atMs - a.atMs);
  return { ...overview, events: events.slice(0, OVERVIEW_EVENTS_MAX) };
}
