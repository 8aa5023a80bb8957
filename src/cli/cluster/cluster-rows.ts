// The process states of the nodes of a local cluster, as the `raft cluster` commands print them.

import type { LinkFaults } from '../../lib/link-faults.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { type LocalClusterStatus, renderRemovedNodes } from '../../operate/local/cluster-status.ts';
import { type Column, renderTable } from '../io/table.ts';

/**
 * Renders the nodes as a table. If `roles` (by node id) is given, it replaces the state column, under the heading
 * `rolesTitle`.
 */
export function renderClusterTable(
  document: LocalClusterStatus,
  roles?: ReadonlyMap<string, string>,
  rolesTitle = 'role',
): string {
  const columns: readonly Column[] = [
    { title: 'node' },
    { title: roles === undefined ? 'state' : rolesTitle },
    { title: 'pid', align: 'right' },
    { title: 'address' },
  ];
  const rows = document.nodes.map(({ id, name, url, pid, state, removed }) => [
    name,
    roles?.get(id) ?? (removed ? 'removed' : state),
    String(pid ?? '-'),
    url,
  ]);
  const removed = document.nodes.filter((node) => node.removed).map(({ name }) => name);
  return [renderTable(columns, rows), ...renderRemovedNodes(removed, document.dir)].join('\n');
}

/** Lists the network faults injected into a local cluster, and the command that removes them. Empty if there are none. */
export function renderNetworkFaults(
  { nodes }: Cluster,
  { cuts: blockedLinks, delayMs }: LinkFaults,
): readonly string[] {
  const lines = nodes.flatMap(({ name, url }) => {
    const unreachable = nodes.filter((to) => blockedLinks.some((link) => link.from === url && link.to === to.url));
    return unreachable.length === 0 ? [] : [`${name} does not reach ${unreachable.map((to) => to.name).join(', ')}.`];
  });
  if (delayMs > 0) lines.push(`The network between the nodes takes ${delayMs} ms longer.`);
  return lines.length === 0 ? [] : [...lines, 'To repair the network: raft cluster heal'];
}
