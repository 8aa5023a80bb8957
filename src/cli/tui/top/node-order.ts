import { formatNodeRole, getNodeLabel } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview, NodeOverview } from '../../../operate/health/overview.ts';

/** What the table can be sorted by. */
export type SortKey = 'name' | 'lag' | 'disk' | 'rtt' | 'event loop' | 'cpu' | 'memory';

const VALUES: Readonly<Record<SortKey, ((node: NodeOverview) => number | null) | undefined>> = {
  // The model has the nodes in the order of their names.
  name: undefined,
  lag: ({ lagMs }) => lagMs,
  disk: ({ diskP99Ms }) => diskP99Ms,
  rtt: ({ roundTripMs }) => roundTripMs,
  'event loop': ({ loopDelayMs }) => loopDelayMs,
  cpu: ({ cpu }) => cpu,
  memory: ({ memoryBytes }) => memoryBytes,
};

const KEYS = Object.keys(VALUES) as SortKey[];

export function nextSortKey(key: SortKey): SortKey {
  return KEYS[(KEYS.indexOf(key) + 1) % KEYS.length] ?? 'name';
}

interface Choice {
  readonly sort: SortKey;
  readonly filter: string;
  readonly page: { readonly type: string } | undefined;
}

/**
 * The nodes as the table has them: the highest value first, those without one last. A filter that fits none of them is about the
 * events, and one on the page with the output about that.
 */
export function shownNodes(
  { nodes: all, leader }: ClusterOverview,
  { sort, filter, page }: Choice,
): readonly NodeOverview[] {
  const isAboutNodes = page?.type !== 'output';
  const fitting = all.filter(
    (node) => !isAboutNodes || hasText(`${getNodeLabel(node)} ${formatNodeRole(node, leader)}`, filter),
  );
  const nodes = fitting.length === 0 ? all : fitting;
  const measure = VALUES[sort];
  if (measure === undefined) return nodes;
  return nodes.toSorted((a, b) => (measure(b) ?? -1) - (measure(a) ?? -1));
}

/** Whether a text has another one in it, in upper or lower case. */
export function hasText(text: string, wanted: string): boolean {
  return text.toLowerCase().includes(wanted.toLowerCase());
}
