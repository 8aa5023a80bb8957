import { compareNaturally } from '../../lib/text/format.ts';
import { compareNodeIds, parseNodeId } from '../../raft/model/brands.ts';

interface SortableNode {
  readonly id: string | null;
  readonly name: string | null;
  readonly url?: string | null;
}

/** Orders nodes by name (`node9` before `node10`). Falls back to the id, then to the URL. */
export function compareNodes(a: SortableNode, b: SortableNode): number {
  if (a.name !== null && b.name !== null) return compareNaturally(a.name, b.name);
  const [idA, idB] = [parseNodeId(a.id ?? ''), parseNodeId(b.id ?? '')];
  if (idA !== undefined && idB !== undefined) return compareNodeIds(idA, idB);
  return (a.url ?? '') < (b.url ?? '') ? -1 : 1;
}
