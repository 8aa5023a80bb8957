// The process states of the nodes of a local cluster, as the `raft cluster` commands print them.

import type { LinkFaults } from '../../lib/link-faults.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { type LocalClusterStatus, renderRemovedNodes } from '../../operate/local/cluster-status.ts';
import { advice } from '../io/advice.ts';
import type { Output } from '../io/output.ts';
import { type Column, table } from '../io/table.ts';
import { type Span, type Style, span } from '../tui/screen/line.ts';

const STATE_STYLES: readonly (readonly [Style, readonly string[]])[] = [
  ['key', ['leader']],
  ['dim', ['removed', 'unknown']],
  ['caution', ['candidate', 'pre-vote', 'starting']],
  ['fatal', ['down', 'stopped', 'paused', 'silent', 'no answer', 'no quorum', 'other cluster', 'split off']],
];

/** Colours a role or the state of a process. Any other text stays plain. */
export function styleState(text: string): Span {
  return span(text, STATE_STYLES.find(([, states]) => states.includes(text))?.[0]);
}

/** Renders the nodes as a table. If given, `roles` (by node id) and `rolesTitle` replace the state column. */
export function renderClusterTable(
  status: LocalClusterStatus,
  roles?: ReadonlyMap<string, string>,
  rolesTitle = 'role',
): Output {
  const columns: readonly Column[] = [
    { title: 'node' },
    { title: roles === undefined ? 'state' : rolesTitle },
    { title: 'pid', align: 'right' },
    { title: 'address' },
  ];
  const rows = status.nodes.map(({ id, name, url, pid, state, removed }) => [
    name,
    styleState(roles?.get(id) ?? (removed ? 'removed' : state)),
    String(pid ?? '-'),
    url,
  ]);
  const removed = status.nodes.filter((node) => node.removed).map(({ name }) => name);
  return [table(columns, rows), renderRemovedNodes(removed, status.dir).map((line) => advice(line))];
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
