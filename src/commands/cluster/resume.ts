import { BaseCommand, prose } from '../../cli/base-command.ts';
import { renderClusterTable } from '../../cli/cluster/cluster-rows.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { requiredNodesArgument, splitNodeNames } from '../../cli/node/arguments.ts';
import { signalNodes } from '../../operate/local/node-actions.ts';

export class ClusterResume extends BaseCommand {
  static override summary = 'Resume paused nodes of a local cluster with SIGCONT.';

  static override description =
    prose`After a long pause, a node discards its outdated view of the cluster before it does anything else.`;

  static override examples = ['<%= config.bin %> <%= command.id %> node1 node2'];

  static override strict = false;
  static override args = requiredNodesArgument;
  static override flags = dirFlags;

  async run(): Promise<void> {
    const { argv, flags } = await this.parse(ClusterResume);
    const document = await signalNodes(flags.dir, splitNodeNames(argv), 'SIGCONT');
    this.printResult(document, () => renderClusterTable(document));
  }
}
