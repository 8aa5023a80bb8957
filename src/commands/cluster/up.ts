import * as Flags from '@oclif/core/flags';
import type { InferredFlags } from '@oclif/core/interfaces';
import { pointInTimeFlags } from '../../cli/backup/snapshot-argument.ts';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { renderReadyCluster } from '../../cli/cluster/ready-lines.ts';
import { setUpCluster } from '../../cli/cluster/set-up-cluster.ts';
import { countFlag, dirFlags, integerFlag } from '../../cli/flags/flags.ts';
import { createMachineFlag } from '../../cli/flags/machine-flag.ts';
import { parseDirectory } from '../../cli/flags/parse-values.ts';
import { printWarning } from '../../cli/io/paragraph.ts';
import { getSignalExitCode } from '../../cli/io/signals.ts';
import { describeIgnoredFlags } from '../../cli/node/ignored-flags.ts';
import { formatOutputLine } from '../../cli/node/output-line.ts';
import { RaftError } from '../../lib/errors.ts';
import { ELECTION_TIMEOUT_RANGE_MS, MEMBERS_MAX } from '../../lib/limits.ts';
import { checkDataDirectory } from '../../lib/sys/check-path.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { isRemovedNode, readLocalClusterStatus } from '../../operate/local/cluster-status.ts';
import type { LaunchedNode } from '../../operate/local/launch.ts';
import { MembershipSteps } from '../../operate/local/membership-steps.ts';
import { DEFAULT_CLUSTER_DIR } from '../../operate/local/names.ts';
import { NodeNameResolver } from '../../operate/local/node-names.ts';
import { CLUSTER_DEFAULTS } from '../../operate/local/prepare.ts';
import type { ReadyCluster } from '../../operate/local/readiness.ts';
import { completeRunningCluster, explainExit, startCluster } from '../../operate/local/start-cluster.ts';
import { withStartLock } from '../../operate/local/start-lock.ts';
import { superviseCluster } from '../../operate/local/supervise.ts';
import { isDefinedName } from '../../raft/model/machine-name.ts';
import { DEFAULT_TIMING } from '../../raft/model/timing.ts';

export class ClusterUp extends BaseCommand {
  static override summary = 'Start a local cluster, with one process per node.';

  static override description =
    prose`The first run bootstraps the cluster; later runs reuse its nodes and data. Without --detach, prints the
nodes' output until you press Ctrl-C, which stops them all. A node that dies is reported, but not restarted.`;

  static override usage = 'cluster up [-n N] [--restore FILE [--at INDEX|TIME]] [FLAGS]';

  static override examples = [
    '<%= config.bin %> <%= command.id %> -n 5 --detach',
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> -n 3 --dir ./other --base-port 0 --detach',
    '<%= config.bin %> <%= command.id %> -n 3 --machine queue.js',
    '<%= config.bin %> <%= command.id %> -n 3 --dir ./restored --base-port 0 --restore backup.snapshot',
  ];

  static override flags = {
    nodes: countFlag({
      char: 'n',
      max: MEMBERS_MAX,
      description: `Number of nodes in a new cluster. Default: ${CLUSTER_DEFAULTS.count}.`,
    }),
    dir: { ...dirFlags.dir, parse: async (text: string) => parseDirectory(checkDataDirectory(text)) },
    'base-port': integerFlag({
      min: 0,
      max: 65_535,
      description: `Start of the nodes' port range, or 0 for any free ports. Default: ${CLUSTER_DEFAULTS.basePort}.`,
      helpValue: 'PORT',
    }),
    restore: Flags.string({
      description: 'Start a new cluster from this snapshot or backup. Use - for standard input.',
      helpValue: 'FILE',
    }),
    at: { ...pointInTimeFlags.at, dependsOn: ['restore'] },
    index: { ...pointInTimeFlags.index, dependsOn: ['restore'] },
    tls: Flags.boolean({
      description: 'Create the cluster with TLS: encrypt all connections, and authenticate clients.',
    }),
    'election-timeout-ms': integerFlag({
      ...ELECTION_TIMEOUT_RANGE_MS,
      env: 'RAFT_NODE_ELECTION_TIMEOUT_MS',
      description: `Minimum election timeout in milliseconds. Raise it on a slow host. Saved for future runs. Default: ${DEFAULT_TIMING.electionTimeoutMsMin}.`,
      helpValue: 'MS',
    }),
    detach: Flags.boolean({ char: 'd', description: 'Run the nodes in the background.' }),
    'if-needed': Flags.boolean({
      description: 'Succeed if the cluster already runs with these settings, and start any stopped nodes.',
      dependsOn: ['detach'],
      exclusive: ['restore'],
    }),
    machine: createMachineFlag(
      `A built-in state machine, or your state machine file. Saved for future runs. Default: ${CLUSTER_DEFAULTS.machine}.`,
    ),
  };

  readonly #stopController = new AbortController();

  protected override onOutputClosed(): void {
    this.#stopController.abort();
  }

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterUp);
    await (flags['if-needed']
      ? withStartLock(flags.dir ?? DEFAULT_CLUSTER_DIR, this.note, () => this.#start(flags))
      : this.#start(flags));
  }

  async #start(flags: InferredFlags<typeof ClusterUp.flags>): Promise<void> {
    const mode = flags.detach ? 'detached' : 'supervised';
    const { cluster, origin, isRunning } = await setUpCluster(flags, this.note, this);
    const printReady = async (ready: ReadyCluster, changed = true) => {
      const { dir, nodes } = await readLocalClusterStatus(cluster, cluster.nodes);
      // A node that has only now learned of its removal is still running. So is one that has yet to join.
      const removedIds = cluster.nodes
        .filter((node) => node.joins === null && isRemovedNode(node, ready.leader))
        .map(({ id }) => id);
      const status = {
        dir,
        nodes: nodes.map((row) => ({ ...row, removed: row.removed || removedIds.includes(row.id) })),
      };
      const absent = [...nodes.filter(({ state }) => state !== 'running'), ...ready.notFollowing];
      const layout = { count: flags.nodes, basePort: flags['base-port'] };
      this.note(describeIgnoredFlags(cluster, layout, ready.leader.members, absent)?.split('\n'));
      // The nodes have logged these before their output is shown.
      if (isDefinedName(cluster.machine)) {
        const { findMachineFaults } = await import('../../operate/local/diagnose-start.ts');
        for (const fault of await findMachineFaults(cluster)) printWarning(`${fault} See: ${suggest('status')}`);
      }
      this.printResult({ leader: ready.leader.id, ...status, changed }, () =>
        renderReadyCluster(cluster, status, { ...ready, mode, origin, changed }),
      );
    };
    if (isRunning) {
      const { leader, changed } = await completeRunningCluster(cluster);
      return await printReady({ leader, notFollowing: [] }, changed);
    }
    const { signal } = this.#stopController;
    let exitCode = 1;
    this.setSignalHandler((name) => {
      exitCode = getSignalExitCode(name);
      // Exit at once on a second signal. Supervised nodes stop by themselves when this process exits.
      if (signal.aborted) process.exit(exitCode);
      this.#stopController.abort();
    });
    const children = await startCluster(cluster, mode, {
      signal,
      onReady: printReady,
      onWait: this.note,
      onFailure: ({ message, suggestions }) =>
        this.noteText([message, suggestions.map((line) => this.advise(`  ${line}`))]),
    }).catch((error: unknown) => (signal.aborted ? this.exit(exitCode) : Promise.reject(error)));
    if (!flags.detach) await this.#superviseNodes(cluster, children);
  }

  async #superviseNodes(cluster: Cluster, children: readonly LaunchedNode[]): Promise<void> {
    const nodeNames = new NodeNameResolver(cluster.dir);
    const steps = new MembershipSteps();
    const stoppedCleanly = await superviseCluster(cluster, children, {
      stopSignal: this.#stopController.signal,
      onLine: async (line) => {
        const text = await nodeNames.replaceIds(line.line);
        if (this.jsonEnabled()) this.printJson(line);
        else if (steps.admit(line)) this.printVerbatim(formatOutputLine(line.node, text));
      },
      onExit: (node, exit) => void explainExit(cluster, node, exit, this.#stopController.signal).then(this.note),
    });
    if (!stoppedCleanly) {
      throw new RaftError('unexpected', `All nodes of the cluster in ${cluster.dir} have died.`, {
        suggestions: [suggest('cluster logs', [], 'shows their last output')],
      });
    }
    this.print(this.advise(`All nodes have stopped. To start them again: ${suggest('cluster up')}`));
  }
}
