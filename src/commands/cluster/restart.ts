import { BaseCommand } from '../../cli/base-command.ts';
import { renderClusterTable } from '../../cli/cluster/cluster-rows.ts';
import { dirFlags, secondsFlag } from '../../cli/flags/flags.ts';
import { prose } from '../../cli/io/prose.ts';
import { getSignalExitCode } from '../../cli/io/signals.ts';
import { optionalNodesArgument, splitNodeNames } from '../../cli/node/arguments.ts';
import { requireCluster, selectNodes } from '../../operate/local/cluster-file.ts';
import { readClusterDocument } from '../../operate/local/cluster-status.ts';
import { runRollingRestart } from '../../operate/local/rolling-restart.ts';

const WAIT_MS = 30_000;

/** After a signal, the time to start a stopped node and end its reservation, in milliseconds. */
const GRACE_MS = 10_000;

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
  static override args = optionalNodesArgument;
  static override flags = {
    timeout: secondsFlag({
      description: `How long to wait until a node may stop, and until it has caught up. Default: ${WAIT_MS / 1_000}.`,
    }),
    ...dirFlags,
  };

  #signalCode = 0;

  async run(): Promise<void> {
    const { argv, flags } = await this.parse(ClusterRestart);
    const cluster = await requireCluster(flags.dir);
    const nodes = selectNodes(cluster, splitNodeNames(argv));
    this.continueWithoutOutput();
    const signal = this.#interruption();
    try {
      for await (const { name } of runRollingRestart(cluster, nodes, flags.timeout ?? WAIT_MS, signal))
        this.print(`${name} was restarted and has caught up.`);
    } catch (error) {
      if (!(error instanceof Error && error.name === 'AbortError')) throw error;
    }
    if (signal.aborted) this.exit(this.#signalCode);
    const document = await readClusterDocument(cluster, nodes);
    this.printResult(document, () => renderClusterTable(document));
  }

  #interruption(): AbortSignal {
    const interrupted = new AbortController();
    this.setSignalHandler((signal) => {
      // timeout(1) sends its signal twice.
      if (interrupted.signal.aborted) return;
      this.#signalCode = getSignalExitCode(signal);
      interrupted.abort();
      this.note(`Interrupted. Finishing the current step, for at most ${GRACE_MS / 1_000} s.`);
      setTimeout(() => {
        this.note('A node may be stopped: raft cluster start');
        this.note('It may still be reserved: raft node may-stop NODE --release');
        process.exit(this.#signalCode);
      }, GRACE_MS).unref();
    });
    return interrupted.signal;
  }
}
