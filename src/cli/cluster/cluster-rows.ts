import { type ClusterDocument, renderRemovedNodes } from '../../operate/local/cluster-status.ts';
import { type Column, renderTable } from '../io/table.ts';

/** The document as text. `roles`, by node id, replace the states; `title` is the title of that column. */
export function clusterTable(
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
