import { getNodeLabel } from '../health/describe-overview.ts';
import type { ClusterOverview } from '../health/overview.ts';

/** A time during which some nodes ran, but reached none of the others. Times are in milliseconds since 1970. */
export interface Partition {
  /** When it was first seen. */
  readonly fromMs: number;
  /** When it was last seen. */
  readonly toMs: number;
  /** The smaller side. */
  readonly names: readonly string[];
  /** How many nodes were on the larger side. */
  readonly others: number;
}

export function partitionsIn(overviews: readonly ClusterOverview[]): readonly Partition[] {
  const found: Partition[] = [];
  let before = '';
  for (const overview of overviews) {
    const [largest = [], ...rest] = sidesOf(overview);
    const names = rest.flat().toSorted();
    const key = names.join();
    const last = found.at(-1);
    if (key !== '' && key === before && last !== undefined)
      found[found.length - 1] = { ...last, toMs: overview.atMs };
    else if (key !== '')
      found.push({ fromMs: overview.atMs, toMs: overview.atMs, names, others: largest.length });
    before = key;
  }
  return found;
}

/** The names of the nodes that reach each other, the largest group first. */
function sidesOf({ nodes, cutLinks = [] }: ClusterOverview): readonly (readonly string[])[] {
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
