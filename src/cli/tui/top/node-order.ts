// Filters and sorts the nodes that `raft top` lists.

import { formatNodeRole, getNodeLabel, isRetired } from '../../../operate/health/describe-overview.ts';
import { isKind } from '../../../operate/health/event-kind.ts';
import type { ClusterOverview, NodeOverview } from '../../../operate/health/overview.ts';
import type { SortKey, TopState } from './top-state.ts';

const SORT_VALUE_GETTERS: Readonly<Record<SortKey, ((node: NodeOverview) => number | null) | undefined>> = {
  // Sorting by name needs no value, because the nodes arrive in that order.
  name: undefined,
  delay: ({ lagMs }) => lagMs,
  disk: ({ diskP99Ms }) => diskP99Ms,
  rtt: ({ roundTripMs }) => roundTripMs,
  'event loop': ({ loopDelayMs }) => loopDelayMs,
  cpu: ({ cpu }) => cpu,
  memory: ({ memoryBytes }) => memoryBytes,
};

const SORT_KEYS = Object.keys(SORT_VALUE_GETTERS) as SortKey[];

export function getNextSortKey(key: SortKey): SortKey {
  return SORT_KEYS[(SORT_KEYS.indexOf(key) + 1) % SORT_KEYS.length] ?? 'name';
}

/**
 * Sorts the nodes by name, or by the chosen column in descending order with unknown values last. Removed nodes come
 * after all others. The filter text is ignored while the `output` or `events` page is open, which it then applies to.
 */
export function filterAndSortNodes(
  { nodes: allNodes, leader }: ClusterOverview,
  { sort, filter, page }: TopState,
): readonly NodeOverview[] {
  const shouldFilter = page?.type !== 'output' && page?.type !== 'events';
  const nodes = allNodes.filter(
    (node) => !shouldFilter || includesIgnoreCase(`${getNodeLabel(node)} ${formatNodeRole(node, leader)}`, filter),
  );
  const getValue = SORT_VALUE_GETTERS[sort];
  return nodes.toSorted(
    (a, b) => Number(isRetired(a)) - Number(isRetired(b)) || (getValue?.(b) ?? -1) - (getValue?.(a) ?? -1),
  );
}

export function includesIgnoreCase(text: string, query: string): boolean {
  return text.toLowerCase().includes(query.toLowerCase());
}

/** Picks the node most likely to have every entry: the last leader, or while it is down, the one furthest ahead. */
export function findFullestLog({ nodes, leader, events }: ClusterOverview): NodeOverview | undefined {
  const members = nodes.filter(({ part }) => part !== 'removed');
  const running = members.filter(({ state }) => state === 'running');
  const candidates = running.length > 0 ? running : members;
  const lastWinner = events.find((event) => isKind(event, 'elected'))?.node;
  return (
    candidates.find(({ id, name }) => (leader === null ? name === lastWinner : id === leader)) ??
    candidates.toSorted((a, b) => (b.commitIndex ?? 0) - (a.commitIndex ?? 0))[0]
  );
}
