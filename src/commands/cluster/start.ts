import { BaseCommand, prose } from '../../cli/base-command.ts';
import { renderClusterTable } from '../../cli/cluster/cluster-rows.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { optionalNodesArgument, splitNodeNames } from '../../cli/node/arguments.ts';
import { startStoppedNodes } from '../../operate/local/node-actions.ts';

export class ClusterStart extends BaseCommand {
  static override summary = 'Start nodes of a local cluster that are not running.';

  static override description =
    prose`The nodes run in the background. The command returns once they answer, before they have a leader. It skips nodes that
are already running, and nodes that were removed from the cluster.`;

  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> node2 node3'];

  static override strict = false;
  static override args = optionalNodesArgument;
  static override flags = dirFlags;

  async run(): Promise<void> {
    const { argv, flags } = await this.parse(ClusterStart);
    const status = await startStoppedNodes(flags.dir, splitNodeNames(argv));
    const notes = status.events.map(({ node, message }) => `${node} ${message}.`);
    this.printResult(status, () => [renderClusterTable(status), ...notes].join('\n'));
  }
}
