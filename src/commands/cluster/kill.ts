import { BaseCommand, prose } from '../../cli/base-command.ts';
import { renderClusterTable } from '../../cli/cluster/cluster-rows.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { requiredNodesArgument, splitNodeNames } from '../../cli/node/arguments.ts';
import { signalNodes } from '../../operate/local/node-actions.ts';

export class ClusterKill extends BaseCommand {
  static override summary = 'Kill nodes of a local cluster with SIGKILL, like a crash.';

  static override description = prose`No acknowledged write is lost. To stop nodes cleanly, use raft cluster stop.`;

  static override examples = ['<%= config.bin %> <%= command.id %> node1 node2'];

  static override strict = false;
  static override args = requiredNodesArgument;
  static override flags = dirFlags;

  async run(): Promise<void> {
    const { argv, flags } = await this.parse(ClusterKill);
    const document = await signalNodes(flags.dir, splitNodeNames(argv), 'SIGKILL');
    this.printResult(document, () => renderClusterTable(document));
  }
}
