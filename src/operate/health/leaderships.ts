import type { ClusterOverview } from './overview.ts';

/** A period during which one node was leader. Times are in milliseconds since 1970. */
export interface Leadership {
  readonly node: string;
  readonly term: number;
  readonly fromMs: number;
  readonly toMs: number;
}

/**
 * Derives the leadership periods from cluster events, oldest first. A period ends when the leader steps down, its
 * successor loses contact with it, or another leader is elected.
 */
export function listLeaderships({
  atMs,
  events,
}: Pick<ClusterOverview, 'atMs' | 'events'>): readonly Leadership[] {
  const elections = events.filter(({ type }) => type === 'role').toReversed();
  return elections.flatMap(({ node, term, atMs: fromMs }, i): readonly Leadership[] => {
    if (term === undefined) return [];
    const later = elections.slice(i + 1);
    const successor = later.find((event) => event.term !== undefined)?.node;
    const end = later.find(
      (event) =>
        event.term !== undefined ||
        event.node === node ||
        successor === undefined ||
        event.node === successor,
    );
    return [{ node, term, fromMs, toMs: end?.atMs ?? atMs }];
  });
}
