import { BaseCommand, prose } from '../../cli/base-command.ts';
import { renderClusterTable, renderNetworkFaults } from '../../cli/cluster/cluster-rows.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { requireClusterFiles } from '../../operate/local/cluster-file.ts';
import { readLocalClusterStatus } from '../../operate/local/cluster-status.ts';
import { readLinkFaults } from '../../operate/local/link-faults.ts';

export class ClusterStatus extends BaseCommand {
  static override summary = 'Show the processes in a local cluster.';

  static override description =
    prose`Each node is running, paused, stopped, or removed from the cluster. To see what the nodes report, or why
one has stopped, use raft status.`;

  static override examples = ['<%= config.bin %> <%= command.id %>'];

  static override flags = dirFlags;

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterStatus);
    const cluster = await requireClusterFiles(flags.dir);
    const status = await readLocalClusterStatus(cluster, cluster.nodes);
    const linkFaults = await readLinkFaults(cluster);
    const faultLines = renderNetworkFaults(cluster, linkFaults).map((line) => this.advise(line));
    this.printResult({ ...status, network: linkFaults }, () => [renderClusterTable(status), faultLines]);
  }
}
