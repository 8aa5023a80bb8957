import type { LinkFaults } from '../../lib/link-faults.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';

/**
 * Lists the network faults injected into a local cluster, and the command that removes them. Empty if there are none.
 */
export function renderNetworkFaults({ nodes }: Cluster, { cuts, delayMs }: LinkFaults): readonly string[] {
  const lines = nodes.flatMap(({ name, url }) => {
    const lost = nodes.filter((to) => cuts.some((cut) => cut.from === url && cut.to === to.url));
    return lost.length === 0 ? [] : [`${name} does not reach ${lost.map((to) => to.name).join(', ')}.`];
  });
  if (delayMs > 0) lines.push(`The network between the nodes takes ${delayMs} ms longer.`);
  return lines.length === 0 ? [] : [...lines, 'To repair the network: raft cluster heal'];
}
