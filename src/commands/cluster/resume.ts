import { BaseCommand, prose } from '../../cli/base-command.ts';
import { renderClusterTable } from '../../cli/cluster/cluster-rows.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { optionalNodesArgument, splitNodeNames } from '../../cli/node/arguments.ts';
import { signalNodes } from '../../operate/local/node-actions.ts';

export class ClusterResume extends BaseCommand {
  static override summary = 'Resume paused nodes in a local cluster with SIGCONT.';

  static override description =
    prose`After a long pause, a node resets its timers, so that it does not mistake the pause for a peer
failure.`;

  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> node1 node2'];

  static override strict = false;
  static override args = optionalNodesArgument;
  static override flags = dirFlags;

  async run(): Promise<void> {
    const { operands, flags } = await this.parse(ClusterResume);
    const status = await signalNodes(flags.dir, splitNodeNames(operands), 'SIGCONT');
    this.printResult(status, () => renderClusterTable(status));
  }
}
