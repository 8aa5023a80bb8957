// Answers questions about the polls of a recording as a whole: when they are missing, and what they reported.

import { findFirstPosition } from '../../lib/binary-search.ts';
import { OVERVIEW_EVENTS_MAX } from '../health/cluster-events.ts';
import { getNodeLabel } from '../health/describe-overview.ts';
import { getEventKey } from '../health/event-kind.ts';
import { isMootAfterRemoval } from '../health/finding.ts';
import type { TimeSpan } from '../health/leaderships.ts';
import type { ClusterEvent, ClusterOverview } from '../health/overview.ts';

/** A time without responses, because the recorder was suspended or had lost contact. */
export interface UnobservedSpan extends TimeSpan {
  /** Whether the nodes' later reports show who led during this time. */
  readonly isReported: boolean;
  readonly isContactLost?: true;
}

/** How much nodes that do not respond can delay a poll. */
const POLL_DELAY_MS_MAX = 2_000;

export function computeMedianIntervalMs(overviews: readonly ClusterOverview[]): number {
  const intervals = overviews.slice(1).map(({ atMs }, i) => atMs - (overviews[i]?.atMs ?? atMs));
  return intervals.toSorted((a, b) => a - b)[Math.floor(intervals.length / 2)] ?? 0;
}

export function findUnobservedSpans(overviews: readonly ClusterOverview[]): readonly UnobservedSpan[] {
  const intervalMsMax = 2 * computeMedianIntervalMs(overviews) + POLL_DELAY_MS_MAX;
  return overviews.flatMap((before, i) => {
    if (before.lostContact && i > 0) return [];
    let next = i + 1;
    const isContactLost = overviews[next]?.lostContact !== undefined;
    while (overviews[next]?.lostContact && next < overviews.length - 1) next++;
    const after = overviews[next];
    if (after === undefined || (!isContactLost && after.atMs - before.atMs <= intervalMsMax)) return [];
    // The first poll afterwards may have started before, so the second one counts too.
    const isReported = overviews.slice(next, next + 2).some((each) => reportsTimeSince(before, each));
    return [{ fromMs: before.atMs, toMs: after.atMs, isReported, ...(isContactLost && { isContactLost }) }];
  });
}

/** The time is known if the term did not change, or if a node that ran throughout lists all its events. */
function reportsTimeSince(before: ClusterOverview, after: ClusterOverview): boolean {
  const findLeaderTerm = ({ nodes, leader }: ClusterOverview) => nodes.find(({ id }) => id && id === leader)?.term;
  if (findLeaderTerm(before) != null && findLeaderTerm(before) === findLeaderTerm(after)) return true;
  const events = after.events.filter(({ atMs }) => atMs > before.atMs);
  if (after.system !== undefined || events.length >= OVERVIEW_EVENTS_MAX) return false;
  const restartedNames = events.flatMap(({ type, node }) => (type === 'started' ? [node] : []));
  return after.nodes.some(
    (node) =>
      node.state === 'running' &&
      (node.answeredAtMs ?? 0) > before.atMs &&
      !restartedNames.includes(getNodeLabel(node)),
  );
}

/** Returns the events of all polls, newest first, each as it was last reported. */
export function listAllEvents(overviews: readonly ClusterOverview[]): readonly ClusterEvent[] {
  const eventsByKey = new Map<string, ClusterEvent>();
  // Successive polls share most of their lists and event objects.
  const eventLists = new Set(overviews.map(({ events }) => events));
  for (const event of new Set([...eventLists].flat())) {
    const key = getEventKey(event);
    eventsByKey.set(key, { ...event, atMs: eventsByKey.get(key)?.atMs ?? event.atMs });
  }
  return [...eventsByKey.values()].sort((a, b) => b.atMs - a.atMs);
}

/** Returns the items after the start of a span, up to its end. If they are out of order, includes their neighbors. */
export type ListAround<T> = (span: TimeSpan) => readonly T[];

/** Indexes items that are oldest first. A clock that was set back breaks that order, so searches widen by as much. */
export function indexByTime<T extends { readonly atMs: number }>(items: readonly T[]): ListAround<T> {
  let [latestMs, setBackMs] = [0, 0];
  for (const { atMs } of items)
    [latestMs, setBackMs] = [Math.max(latestMs, atMs), Math.max(setBackMs, latestMs - atMs)];
  const findPosition = (afterMs: number) => findFirstPosition(items, ({ atMs }) => atMs > afterMs);
  return ({ fromMs, toMs }) => items.slice(findPosition(fromMs - setBackMs), findPosition(toMs + setBackMs));
}

/** Drops the first polls if their addresses turn out to be tunnels that were not open yet. */
export function omitPollsBeforeTunnel(overviews: readonly ClusterOverview[]): readonly ClusterOverview[] {
  const first = overviews.findIndex(({ nodes }) => nodes.some(({ id }) => id !== null));
  return overviews[first]?.nodes.some(({ advertisedUrl }) => advertisedUrl) ? overviews.slice(first) : overviews;
}

/** Drops nodes while they are not members, so that a removed node that exits does not count as a failure. */
export function omitRemovedNodes(overviews: readonly ClusterOverview[]): readonly ClusterOverview[] {
  const removedUrls = new Set<string>();
  return overviews.map((overview) => {
    const { nodes, leader } = overview;
    // `part` is null while no node responds, which changes nothing. A node that starts is about to rejoin.
    for (const { url, id, part, state } of nodes)
      if (part === 'removed' && state !== 'starting' && (id === null || id !== leader)) removedUrls.add(url);
      else if (part !== null) removedUrls.delete(url);
    // A copy of every poll would take much of a long recording's memory.
    if (removedUrls.size === 0) return overview;
    const members = nodes.filter(({ url }) => !removedUrls.has(url));
    // A recording may have such problems from an earlier release, or from just before the removal.
    const isRemoved = (name: string) => members.every((node) => getNodeLabel(node) !== name);
    const problems = overview.problems.filter((problem) => !isMootAfterRemoval(problem, isRemoved));
    return { ...overview, nodes: members, problems };
  });
}
