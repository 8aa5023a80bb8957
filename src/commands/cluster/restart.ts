import { BaseCommand } from '../../cli/base-command.ts';
import { clusterDocument, clusterTable } from '../../cli/cluster-rows.ts';
import { requireCluster } from '../../cli/find-cluster.ts';
import { dirFlags, seconds } from '../../cli/flags.ts';
import { anyNodes, namesFrom } from '../../cli/node/arguments.ts';
import { restartInTurn } from '../../cli/node/rolling-restart.ts';
import { prose } from '../../cli/prose.ts';
import { selectNodes } from '../../operate/local/cluster-file.ts';

const WAIT_MS = 30_000;

export class ClusterRestart extends BaseCommand {
  static override summary = 'Restart a local cluster node by node, while writes go on.';

  static override description =
    prose`Each node stops only if raft node may-stop allows it, and the next one waits until it has caught up. The leader comes
last. The nodes start with this program, so this also upgrades them.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> node2',
  ];

  static override strict = false;
  static override args = anyNodes;
  static override flags = {
    timeout: seconds({
      description: `How long to wait until a node may stop, and until it has caught up. Default: ${WAIT_MS / 1_000}.`,
    }),
    ...dirFlags,
  };

  async run(): Promise<void> {
    const { argv, flags } = await this.parse(ClusterRestart);
    const cluster = await requireCluster(flags.dir);
    const nodes = selectNodes(cluster, namesFrom(argv));
    this.continueWithoutOutput();
    const restart = async () => {
      for await (const { name } of restartInTurn(cluster, nodes, flags.timeout ?? WAIT_MS))
        this.print(`${name} was restarted and has caught up.`);
    };
    await this.whileSent(restart, () => 'Interrupted. A node may be stopped: raft cluster start');
    const document = await clusterDocument(cluster, nodes);
    this.printResult(document, () => clusterTable(document));
  }
}
