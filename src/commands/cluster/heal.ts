import { BaseCommand, prose } from '../../cli/base-command.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { paragraph } from '../../cli/io/paragraph.ts';
import { NO_LINK_FAULTS } from '../../lib/link-faults.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { requireClusterFiles } from '../../operate/local/cluster-file.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { hasLinkFaults, readLinkFaults, setLinkFaults } from '../../operate/local/link-faults.ts';
import { recordNetworkChange } from '../../operate/local/network-events.ts';
import { pollUntil } from '../../operate/local/poll-until.ts';
import { fetchClusterOverview } from '../../operate/monitor/watch-cluster.ts';
import { toTargetCluster } from '../../operate/target-cluster.ts';

const RECONNECT_TIMEOUT_MS = 2_500;

export class ClusterHeal extends BaseCommand {
  static override summary = 'Heal a network partition in a local cluster.';

  static override description = prose`Also removes any network faults that remain if raft chaos was killed.`;

  static override examples = ['<%= config.bin %> <%= command.id %>'];

  static override flags = dirFlags;

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterHeal);
    const cluster = await requireClusterFiles(flags.dir);
    const hadFaults = hasLinkFaults(await readLinkFaults(cluster));
    const atMs = Date.now();
    await setLinkFaults(cluster, NO_LINK_FAULTS);
    if (hadFaults) await recordNetworkChange(cluster, { atMs, isolated: [] });
    // Wait for the nodes to reconnect. Until then, `raft status` would report their links as broken.
    const isConnected = await pollUntil(async () => (await areAllLinksUp(cluster)) || undefined, RECONNECT_TIMEOUT_MS);
    this.printResult({ dir: cluster.dir, network: NO_LINK_FAULTS }, () =>
      paragraph('Removed all injected network faults.'),
    );
    if (!isConnected) this.note(`Some nodes have not reconnected yet. To see which: ${suggest('status')}`);
  }
}

/** Whether the nodes report their links, and no link is broken. */
async function areAllLinksUp(cluster: Cluster): Promise<boolean> {
  const overview = await fetchClusterOverview(toTargetCluster(cluster)).catch(() => undefined);
  return overview?.cutLinks?.length === 0;
}
