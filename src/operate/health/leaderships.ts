import { isKind } from './event-kind.ts';
import type { ClusterEvent, ClusterOverview } from './overview.ts';

/** An interval between two Unix times, in milliseconds. */
export interface TimeSpan {
  readonly fromMs: number;
  readonly toMs: number;
}

/** A period during which one node was leader. */
export interface Leadership extends TimeSpan {
  readonly node: string;
  readonly term: number;
}

/**
 * Derives the leadership periods from cluster events, oldest first. A period ends when the leader steps down, another
 * leader is elected, or the node that becomes the next leader loses contact with the current one. If no later leader
 * is known, the period ends when any node loses contact.
 */
export function listLeaderships({ atMs, events }: Pick<ClusterOverview, 'atMs' | 'events'>): readonly Leadership[] {
  const roleEvents = omitLateStepDowns(events)
    .filter(({ type }) => type === 'role')
    .toReversed();
  return roleEvents.flatMap(({ node, term, atMs: fromMs }, i): readonly Leadership[] => {
    if (term === undefined) return [];
    const laterEvents = roleEvents.slice(i + 1);
    const successor = laterEvents.find((event) => isKind(event, 'elected'))?.node;
    const endEvent = laterEvents.find(
      (event) => isKind(event, 'elected') || event.node === node || successor === undefined || event.node === successor,
    );
    return [{ node, term, fromMs, toMs: endEvent?.atMs ?? atMs }];
  });
}

/** A former leader that steps down after its successor's election must not seem to end the successor's term. */
function omitLateStepDowns(events: readonly ClusterEvent[]): readonly ClusterEvent[] {
  const roleEvents = events.filter(({ type }) => type === 'role' || type === 'started');
  return roleEvents.filter((event, i) => {
    const previousOwn = roleEvents.find((each, j) => j > i && each.node === event.node);
    const lastElection = roleEvents.find((each, j) => j > i && isKind(each, 'elected'));
    return isKind(event, 'elected') || !isKind(previousOwn, 'elected') || previousOwn === lastElection;
  });
}
