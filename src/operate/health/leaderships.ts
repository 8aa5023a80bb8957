import type { ClusterOverview } from './overview.ts';

/** A time during which a node led, in milliseconds since 1970. */
export interface Leadership {
  readonly node: string;
  readonly term: number;
  readonly fromMs: number;
  readonly toMs: number;
}

/** Who led when, by the events; the oldest first. A leader has ended when its successor missed it, or when it says so. */
export function leaderships({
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
