// The process states of the nodes of a local cluster, as the `raft cluster` commands print them.

import { type ClusterDocument, renderRemovedNodes } from '../../operate/local/cluster-status.ts';
import { type Column, renderTable } from '../io/table.ts';

/**
 * Renders the nodes as a table. If `roles` (by node id) is given, it replaces the state column, under the heading
 * `title`.
 */
export function renderClusterTable(
  document: ClusterDocument,
  roles?: ReadonlyMap<string, string>,
  title = 'role',
): string {
  const columns: readonly Column[] = [
    { title: 'node' },
    { title: roles === undefined ? 'state' : title },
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
