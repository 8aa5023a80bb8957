// The process states of the nodes of a local cluster, as the `raft cluster` commands print them.

import type { LinkFaults } from '../../lib/link-faults.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { type LocalClusterStatus, renderRemovedNodes } from '../../operate/local/cluster-status.ts';
import { type Column, renderTable } from '../io/table.ts';
import { renderSuggestions } from '../render-suggestions.ts';

/** Renders the nodes as a table. If given, `roles` (by node id) and `rolesTitle` replace the state column. */
export function renderClusterTable(
  status: LocalClusterStatus,
  roles?: ReadonlyMap<string, string>,
  rolesTitle = 'role',
): string {
  const columns: readonly Column[] = [
    { title: 'node' },
    { title: roles === undefined ? 'state' : rolesTitle },
    { title: 'pid', align: 'right' },
    { title: 'address' },
  ];
  const rows = status.nodes.map(({ id, name, url, pid, state, removed }) => [
    name,
    roles?.get(id) ?? (removed ? 'removed' : state),
    String(pid ?? '-'),
    url,
  ]);
  const removed = status.nodes.filter((node) => node.removed).map(({ name }) => name);
  return [
    renderTable(columns, rows),
    ...renderRemovedNodes(removed, status.dir).map((line) => renderSuggestions(line)),
  ].join('\n');
}

/** Lists the injected network faults, if any, and the command that removes them. */
export function renderNetworkFaults(
  { nodes }: Cluster,
  { cuts: blockedLinks, delayMs }: LinkFaults,
): readonly string[] {
  const lines = nodes.flatMap(({ name, url }) => {
    const unreachable = nodes.filter((to) => blockedLinks.some((link) => link.from === url && link.to === to.url));
    return unreachable.length === 0 ? [] : [`${name} cannot reach ${unreachable.map((to) => to.name).join(', ')}.`];
  });
  if (delayMs > 0) lines.push(`Latency added between the nodes: ${delayMs} ms.`);
  return lines.length === 0 ? [] : [...lines, `To repair the network: ${suggest('cluster heal')}`];
}
