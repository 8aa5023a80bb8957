import { BaseCommand, prose } from '../../cli/base-command.ts';
import { renderClusterTable } from '../../cli/cluster/cluster-rows.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { requiredNodesArgument, splitNodeNames } from '../../cli/node/arguments.ts';
import { signalNodes } from '../../operate/local/node-actions.ts';

export class ClusterPause extends BaseCommand {
  static override summary = 'Pause nodes of a local cluster with SIGSTOP.';

  static override description =
    prose`A paused node keeps its memory and its port but does not answer, like a machine that hangs. raft cluster resume
continues it.`;

  static override examples = ['<%= config.bin %> <%= command.id %> node1 node2'];

  static override strict = false;
  static override args = requiredNodesArgument;
  static override flags = dirFlags;

  async run(): Promise<void> {
    const { argv, flags } = await this.parse(ClusterPause);
    const document = await signalNodes(flags.dir, splitNodeNames(argv), 'SIGSTOP');
    this.printResult(document, () => renderClusterTable(document));
  }
}
