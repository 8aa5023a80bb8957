import { formatDuration } from '../../lib/text/format.ts';
import type { ServiceEvent } from '../../raft/stats.ts';
import type { ObservedNode } from './observation.ts';
import type { ClusterEvent } from './overview.ts';

export const OVERVIEW_EVENTS_MAX = 50;

/** Merges all nodes' events, newest first. Every node reports a new leader or configuration, but it is listed once. */
export function mergeNodeEvents(nodes: readonly ObservedNode[]): readonly ClusterEvent[] {
  const getName = (id: string): string => nodes.find((node) => node.id === id)?.name ?? id;
  const events = nodes.flatMap((node) =>
    (node.report?.stats.events ?? []).flatMap((event, i, nodeEvents): readonly ClusterEvent[] => {
      const message = shouldListEvent(event, nodeEvents.slice(0, i)) ? describeServiceEvent(event, getName) : undefined;
      if (message === undefined) return [];
      const { atMs } = event;
      const base = { atMs, node: node.name, type: toClusterEventType(event), message };
      if (event.type === 'leader') return [{ ...base, node: getName(event.leaderId), term: event.term }];
      if (event.type === 'slow') return [event.what === 'process' ? { ...base, pausedMs: event.tookMs } : base];
      if (event.type !== 'started' && event.type !== 'role') return [base];
      const nextLeaderEvent = nodeEvents.slice(i + 1).find(({ type }) => type === 'leader');
      const leaderlessField = nextLeaderEvent && { leaderlessMs: nextLeaderEvent.atMs - atMs };
      const awayMs = event.type === 'started' ? estimateDowntimeMs(node, atMs, nodes) : undefined;
      return [{ ...base, ...leaderlessField, ...(awayMs === undefined ? {} : { awayMs }) }];
    }),
  );
  const listedMessages = new Set<string>();
  const isFirstOccurrence = ({ type, message, term }: ClusterEvent): boolean => {
    // Only configuration events and elections (the events with a term) can be duplicates.
    if (type !== 'configuration' && term === undefined) return true;
    const isNew = !listedMessages.has(message);
    listedMessages.add(message);
    return isNew;
  };
  return [...events, ...nodes.flatMap(listHealingEvents)]
    .sort((a, b) => a.atMs - b.atMs)
    .filter(isFirstOccurrence)
    .slice(-OVERVIEW_EVENTS_MAX)
    .reverse();
}

function listHealingEvents({ name: node, report }: ObservedNode): readonly ClusterEvent[] {
  if (report?.healed === undefined) return [];
  const { atMs, oldDataDir } = report.healed;
  const message = `found damaged data and rejoined to copy it from the other nodes; the old files are in ${oldDataDir}`;
  return [{ atMs, node, type: 'healed', message }];
}

/** Assumed maximum skew between the nodes' clocks. */
const CLOCK_TOLERANCE_MS = 1_000;

/** Returns how long no peer had heard from a node before its restart, or undefined if no peer saw it restart. */
function estimateDowntimeMs(
  { id }: ObservedNode,
  startedAtMs: number,
  nodes: readonly ObservedNode[],
): number | undefined {
  const lastHeardTimesMs = nodes.flatMap(({ report }) => {
    // `lastMs`: time since the peer saw the node return from a restart. `lastAwayMs`: how long the node was down.
    const { lastMs, lastAwayMs } = report?.stats.peers.find((peer) => peer.id === id)?.restarts ?? {};
    if (report === null || lastMs == null || lastAwayMs === undefined) return [];
    const returnedAtMs = report.stats.atMs - lastMs;
    // Ignore an earlier restart: this peer has not heard from the new process yet.
    return returnedAtMs < startedAtMs - CLOCK_TOLERANCE_MS ? [] : [returnedAtMs - lastAwayMs];
  });
  const downtimeMs = startedAtMs - Math.max(...lastHeardTimesMs);
  return Number.isFinite(downtimeMs) && downtimeMs > 0 ? downtimeMs : undefined;
}

/** A node without a leader becomes pre-candidate repeatedly, and only the first time is listed. */
function shouldListEvent(event: ServiceEvent, earlierEvents: readonly ServiceEvent[]): boolean {
  if (event.type !== 'role' || event.role !== 'pre-candidate') return true;
  const lastLeaderOrRoleEvent = earlierEvents.findLast(({ type }) => type === 'leader' || type === 'role');
  return lastLeaderOrRoleEvent?.type === 'leader';
}

function toClusterEventType({ type }: ServiceEvent): ClusterEvent['type'] {
  if (type === 'leader') return 'role';
  return type === 'caughtUp' || type === 'outdated' || type === 'removed' ? 'other' : type;
}

/** Returns the message for an event, or undefined if another event already covers it. */
function describeServiceEvent(event: ServiceEvent, getName: (id: string) => string): string | undefined {
  switch (event.type) {
    case 'started':
      return 'started';
    case 'leader':
      return `became leader in term ${event.term}`;
    case 'role':
      if (event.role === 'pre-candidate') return 'lost contact with the leader';
      return event.previous === 'leader' ? `stepped down: ${event.reason}` : undefined;
    case 'configuration': {
      const formatNames = (ids: readonly string[]) =>
        ids
          .map(getName)
          .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
          .join(', ');
      const voters = formatNames(event.voters);
      const learners = event.learners.length === 0 ? '' : `; learners ${formatNames(event.learners)}`;
      return event.oldVoters === null
        ? `members are now ${voters}${learners}`
        : `members are changing from ${formatNames(event.oldVoters)} to ${voters}${learners}`;
    }
    case 'caughtUp':
      return 'recovered its lost entries';
    case 'outdated':
      return 'stopped voting: its data is outdated';
    case 'removed':
      return 'was removed from the cluster';
    case 'slow':
      return event.what === 'disk'
        ? `fsync took ${formatDuration(event.tookMs, 'precise')}`
        : `the process stalled for ${formatDuration(event.tookMs, 'precise')}`;
  }
}
