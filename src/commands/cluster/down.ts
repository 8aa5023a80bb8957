import { BaseCommand, prose } from '../../cli/base-command.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { requireClusterFiles } from '../../operate/local/cluster-file.ts';
import { readLocalClusterStatus } from '../../operate/local/cluster-status.ts';
import { requireNoDisplacedNodes, stopNodes } from '../../operate/local/stop-nodes.ts';

export class ClusterDown extends BaseCommand {
  static override summary = 'Stop all nodes in a local cluster and keep their data.';

  static override description =
    prose`If raft cluster up is running in another terminal, it exits too. The next raft cluster up reuses the data.`;

  static override examples = ['<%= config.bin %> <%= command.id %>'];

  static override flags = dirFlags;

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterDown);
    const cluster = await requireClusterFiles(flags.dir);
    await requireNoDisplacedNodes(cluster);
    await stopNodes(cluster.nodes, { command: 'raft cluster down' });
    const status = await readLocalClusterStatus(cluster, cluster.nodes);
    this.printResult(status, () =>
      this.advise(`All nodes have stopped. To start them again: ${suggest('cluster up')}`),
    );
  }
}
