import { compareNodeIds, parseNodeId } from '../../raft/model/brands.ts';

interface SomeNode {
  readonly id: string | null;
  readonly name: string | null;
  readonly url?: string | null;
}

/** Sorts nodes by name, with `node10` after `node9`; nodes without a name by id. */
export function compareNodes(a: SomeNode, b: SomeNode): number {
  if (a.name !== null && b.name !== null) return a.name.localeCompare(b.name, 'en', { numeric: true });
  const [left, right] = [parseNodeId(a.id ?? ''), parseNodeId(b.id ?? '')];
  if (left !== undefined && right !== undefined) return compareNodeIds(left, right);
  return (a.url ?? '') < (b.url ?? '') ? -1 : 1;
}
