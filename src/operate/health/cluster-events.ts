import { formatDuration } from '../../lib/text/format.ts';
import type { ServiceEvent } from '../../raft/stats.ts';
import type { ObservedNode } from './observation.ts';
import type { ClusterEvent } from './overview.ts';

/** An overview has at most so many. */
export const EVENTS_MAX = 50;

/** The last events of all nodes. A new leader or configuration is reported by every node, but listed once. */
export function clusterEvents(nodes: readonly ObservedNode[]): readonly ClusterEvent[] {
  const nameOf = (id: string): string => nodes.find((node) => node.id === id)?.name ?? id;
  const events = nodes.flatMap((node) =>
    (node.report?.stats.events ?? []).flatMap((event, i, all): readonly ClusterEvent[] => {
      const message = isNews(event, all.slice(0, i)) ? describe(event, nameOf) : undefined;
      if (message === undefined) return [];
      const { atMs } = event;
      const about = { atMs, node: node.name, type: typeOf(event), message };
      if (event.type === 'leader') return [{ ...about, node: nameOf(event.leaderId), term: event.term }];
      if (event.type === 'slow')
        return [event.what === 'process' ? { ...about, pausedMs: event.tookMs } : about];
      if (event.type !== 'started' && event.type !== 'role') return [about];
      const found = all.slice(i + 1).find(({ type }) => type === 'leader');
      const leaderlessMs = found && { leaderlessMs: found.atMs - atMs };
      const awayMs = event.type === 'started' ? awayBefore(node, atMs, nodes) : undefined;
      return [{ ...about, ...leaderlessMs, ...(awayMs === undefined ? {} : { awayMs }) }];
    }),
  );
  const listed = new Set<string>();
  const isFirst = ({ type, message, term }: ClusterEvent): boolean => {
    if (type !== 'configuration' && term === undefined) return true;
    const isNew = !listed.has(message);
    listed.add(message);
    return isNew;
  };
  return events
    .sort((a, b) => a.atMs - b.atMs)
    .filter(isFirst)
    .slice(-EVENTS_MAX)
    .reverse();
}

/** The clocks of the nodes agree this well. */
const CLOCKS_DIFFER_MS = 1_000;

/** How long none of the others had heard a node when it started; undefined if they do not know an earlier process of it. */
function awayBefore(
  { id }: ObservedNode,
  startedMs: number,
  nodes: readonly ObservedNode[],
): number | undefined {
  const heardMs = nodes.flatMap(({ report }) => {
    const { lastMs, lastAwayMs } = report?.stats.peers.find((peer) => peer.id === id)?.restarts ?? {};
    if (report === null || lastMs == null || lastAwayMs === undefined) return [];
    const backMs = report.stats.atMs - lastMs;
    // That was an earlier start, if it has not heard the new process yet.
    return backMs < startedMs - CLOCKS_DIFFER_MS ? [] : [backMs - lastAwayMs];
  });
  const awayMs = startedMs - Math.max(...heardMs);
  return Number.isFinite(awayMs) && awayMs > 0 ? awayMs : undefined;
}

/** Without a leader, a node becomes pre-candidate again and again. Only the first time counts. */
function isNews(event: ServiceEvent, before: readonly ServiceEvent[]): boolean {
  if (event.type !== 'role' || event.role !== 'pre-candidate') return true;
  const last = before.findLast(({ type }) => type === 'leader' || type === 'role');
  return last?.type === 'leader';
}

function typeOf({ type }: ServiceEvent): ClusterEvent['type'] {
  switch (type) {
    case 'started':
    case 'configuration':
    case 'slow':
      return type;
    case 'role':
    case 'leader':
      return 'role';
    case 'caughtUp':
    case 'outdated':
    case 'removed':
      return 'other';
  }
}

/** Undefined if the event only repeats another one. */
function describe(event: ServiceEvent, nameOf: (id: string) => string): string | undefined {
  switch (event.type) {
    case 'started':
      return 'started';
    case 'leader':
      return `became leader in term ${event.term}`;
    case 'role':
      if (event.role === 'pre-candidate') return 'lost contact with the leader';
      return event.previous === 'leader' ? `stopped leading: ${event.reason}` : undefined;
    case 'configuration': {
      const voters = event.voters.map(nameOf).join(', ');
      const learners =
        event.learners.length === 0 ? '' : `; learners ${event.learners.map(nameOf).join(', ')}`;
      return event.oldVoters === null
        ? `members are now ${voters}${learners}`
        : `members are changing from ${event.oldVoters.map(nameOf).join(', ')} to ${voters}${learners}`;
    }
    case 'caughtUp':
      return 'has its lost entries again';
    case 'outdated':
      return 'stopped voting: its data is outdated';
    case 'removed':
      return 'was removed from the cluster';
    case 'slow':
      return event.what === 'disk'
        ? `a write to disk took ${formatDuration(event.tookMs, 'precise')}`
        : `the process did not run for ${formatDuration(event.tookMs, 'precise')}`;
  }
}
