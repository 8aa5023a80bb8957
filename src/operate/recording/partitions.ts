import { getNodeLabel } from '../health/describe-overview.ts';
import type { ClusterOverview } from '../health/overview.ts';

/**
 * A network partition: an interval in which some nodes were running, but could reach none of the others. Times are
 * Unix times.
 */
export interface Partition {
  /** When the partition was first seen. */
  readonly fromMs: number;
  /** When the partition was last seen. */
  readonly toMs: number;
  /** Names of the nodes outside the largest group. */
  readonly names: readonly string[];
  /** Number of nodes in the largest group. */
  readonly others: number;
}

export function findPartitions(overviews: readonly ClusterOverview[]): readonly Partition[] {
  const found: Partition[] = [];
  let previousKey = '';
  for (const overview of overviews) {
    const [largest = [], ...rest] = findConnectedGroups(overview);
    const names = rest.flat().toSorted();
    const key = names.join();
    const last = found.at(-1);
    if (key !== '' && key === previousKey && last !== undefined)
      found[found.length - 1] = { ...last, toMs: overview.atMs };
    else if (key !== '')
      found.push({ fromMs: overview.atMs, toMs: overview.atMs, names, others: largest.length });
    previousKey = key;
  }
  return found;
}

/** Groups the names of the running nodes by which of them can reach each other, largest group first. */
function findConnectedGroups({ nodes, cutLinks = [] }: ClusterOverview): readonly (readonly string[])[] {
  if (cutLinks.length === 0) return [];
  const cuts = new Set(cutLinks.map(({ from, to }) => `${from} ${to}`));
  const rest = new Map(nodes.flatMap((node) => (node.state === 'running' ? [[node.id, node]] : [])));
  const sides: string[][] = [];
  for (const [first, node] of rest) {
    rest.delete(first);
    const side = [node];
    for (const { id } of side)
      for (const [other, next] of rest)
        if (!cuts.has(`${id} ${other}`) || !cuts.has(`${other} ${id}`)) {
          rest.delete(other);
          side.push(next);
        }
    sides.push(side.map(getNodeLabel));
  }
  return sides.toSorted((a, b) => b.length - a.length);
}
