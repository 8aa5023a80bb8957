import * as Flags from '@oclif/core/flags';
import {
  formatSnapshotPosition,
  INDEX_JUMP_NOTICE,
  loadSnapshotArgument,
  pointInTimeFlags,
} from '../../cli/backup/snapshot-argument.ts';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { renderClusterTable } from '../../cli/cluster/cluster-rows.ts';
import { countFlag, dirFlags, integerFlag } from '../../cli/flags/flags.ts';
import { createMachineFlag } from '../../cli/flags/machine-flag.ts';
import { STDIO_PATH } from '../../cli/flags/parse-values.ts';
import { getSignalExitCode } from '../../cli/io/signals.ts';
import { describeIgnoredFlags } from '../../cli/node/ignored-flags.ts';
import { loadClusterMachine, requireLoadableMachine, requireRestorable } from '../../cli/node/machine-checks.ts';
import { formatOutputLine } from '../../cli/node/output-line.ts';
import { renderSuggestions } from '../../cli/render-suggestions.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { RaftError } from '../../lib/errors.ts';
import { ELECTION_TIMEOUT_RANGE_MS, MEMBERS_MAX } from '../../lib/limits.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { editCluster, markEstablished, requireCluster } from '../../operate/local/cluster-file.ts';
import type { Cluster, ClusterNode } from '../../operate/local/cluster-format.ts';
import { saveMachineFile } from '../../operate/local/cluster-machine.ts';
import { readLocalClusterStatus } from '../../operate/local/cluster-status.ts';
import {
  describeExit,
  type LaunchedNode,
  type LaunchMode,
  launchNodes,
  type ProcessExit,
  stopChildren,
} from '../../operate/local/launch.ts';
import { clearLinkFaults } from '../../operate/local/link-faults.ts';
import { MembershipSteps } from '../../operate/local/membership-steps.ts';
import { DEFAULT_CLUSTER_DIR, omitDefaultDir } from '../../operate/local/names.ts';
import { NodeNameResolver } from '../../operate/local/node-names.ts';
import { CLUSTER_DEFAULTS, prepareCluster, saveElectionTimeout } from '../../operate/local/prepare.ts';
import { type ReadyCluster, waitForLeader } from '../../operate/local/readiness.ts';
import { hasExitedAfterRemoval } from '../../operate/local/stop-record.ts';
import { superviseCluster } from '../../operate/local/supervise.ts';
import { describeMachine, isBuiltInName, isDefinedName } from '../../raft/machine/machine-name.ts';
import { getSnapshotMachineName } from '../../raft/machine/session-snapshot.ts';
import { nodeId } from '../../raft/model/brands.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import { DEFAULT_TIMING } from '../../raft/model/timing.ts';

export class ClusterUp extends BaseCommand {
  static override summary = 'Start a local cluster, with one process per node.';

  static override description =
    prose`The first run bootstraps the cluster; later runs reuse its nodes and data. Without --detach, prints the
nodes' output until you press Ctrl-C, which stops them all. A node that dies is reported, but not restarted.`;

  static override usage = 'cluster up [-n N] [--restore FILE [--at INDEX|TIME]] [FLAGS]';

  static override examples = [
    '<%= config.bin %> <%= command.id %> -n 5',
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
    ...dirFlags,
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
    machine: createMachineFlag(
      `A built-in state machine, or your state machine file. Saved for future runs. Default: ${CLUSTER_DEFAULTS.machine}.`,
    ),
  };

  readonly #stopController = new AbortController();
  /** Description of the snapshot that the cluster was restored from. Undefined without `--restore`. */
  #restoreDescription: string | undefined;

  protected override onOutputClosed(): void {
    this.#stopController.abort();
  }

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterUp);
    const { machine, machineFile } = flags.machine === undefined ? {} : await loadClusterMachine(flags.machine);
    const snapshot =
      flags.restore === undefined
        ? undefined
        : await loadSnapshotArgument(flags.restore, flags, this.note, this).catch(askForMachineIfNeeded);
    if (snapshot !== undefined) requireRestorable(snapshot, machine ?? CLUSTER_DEFAULTS.machine);
    const layoutFlags = { count: flags.nodes, basePort: flags['base-port'] };
    const preparedCluster = await prepareCluster({
      ...layoutFlags,
      dir: flags.dir ?? DEFAULT_CLUSTER_DIR,
      machine,
      machineFile,
      electionTimeoutMs: flags['election-timeout-ms'],
      tls: flags.tls,
      isRestore: snapshot !== undefined,
    });
    await requireLoadableMachine(await saveMachineFile(preparedCluster, machineFile));
    await saveElectionTimeout(preparedCluster, flags['election-timeout-ms']);
    this.note(describeIgnoredFlags(preparedCluster, layoutFlags));
    if (snapshot !== undefined) {
      await restoreAllNodes(preparedCluster, snapshot);
      this.#restoreDescription = `the state of ${flags.restore === STDIO_PATH ? 'the snapshot' : flags.restore} after ${formatSnapshotPosition(snapshot)}`;
    }
    // Mark the nodes that have data as "established", so that an empty data directory is later recognized as data loss.
    const cluster = await markEstablished(preparedCluster);
    await clearLinkFaults(cluster);
    const children = await this.#startNodes(cluster, flags.detach ? 'detached' : 'supervised');
    if (!flags.detach) await this.#superviseNodes(cluster, children);
  }

  /** Starts all nodes and waits for a leader. Stops the nodes again if that fails. */
  async #startNodes(cluster: Cluster, launchMode: LaunchMode): Promise<readonly LaunchedNode[]> {
    let exitCode = 1;
    this.setSignalHandler((signal) => {
      exitCode = getSignalExitCode(signal);
      // Exit at once on a second signal. Supervised nodes stop by themselves when this process exits.
      if (this.#stopController.signal.aborted) process.exit(exitCode);
      this.#stopController.abort();
    });
    const children = await launchNodes(cluster, cluster.nodes, launchMode);
    try {
      const ready = await waitForLeader(cluster, children, {
        signal: this.#stopController.signal,
        onWait: this.note,
        onFailure: ({ message, suggestions }) =>
          this.noteText([message, ...suggestions.map((line) => this.renderSuggestions(`  ${line}`))].join('\n')),
      });
      await markEstablished(cluster);
      await this.#printReady(cluster, ready, launchMode);
      // With `--detach`, a signal cancels the start. In the foreground, it is a normal shutdown.
      if (launchMode === 'detached') this.#stopController.signal.throwIfAborted();
      return children;
    } catch (error) {
      // Stop only our own children: another command may have started other nodes of this directory.
      await stopChildren(children);
      await markEstablished(cluster);
      if (this.#stopController.signal.aborted) this.exit(exitCode);
      throw error;
    }
  }

  async #printReady(cluster: Cluster, { leader, notFollowing }: ReadyCluster, launchMode: LaunchMode): Promise<void> {
    const status = await readLocalClusterStatus(cluster, cluster.nodes);
    const runningNodes = status.nodes.filter(({ state }) => state !== 'stopped');
    const isNotFollowing = ({ id }: Pick<ClusterNode, 'id'>) => notFollowing.some((node) => node.id === id);
    const roles = new Map(
      runningNodes.map((node) => [node.id, isNotFollowing(node) ? 'no answer' : getDisplayRole(node, leader)]),
    );
    const hasExistingData = cluster.nodes.some(({ established }) => established);
    const isRestored = this.#restoreDescription !== undefined;
    this.printResult({ leader: leader.id, ...status }, () =>
      [
        renderClusterTable(status, roles),
        ...(hasExistingData
          ? [`The nodes started with ${this.#restoreDescription ?? `their data in ${cluster.dir}`}.`]
          : []),
        ...(isRestored ? [INDEX_JUMP_NOTICE] : []),
        formatNextSteps(cluster, launchMode, hasExistingData),
      ].join('\n'),
    );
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
      onExit: (node, exit) => void this.#reportExit(cluster, node, exit),
    });
    if (!stoppedCleanly) {
      throw new RaftError('unexpected', `All nodes of the cluster in ${cluster.dir} have died.`, {
        suggestions: [suggest('cluster logs', [], 'shows their last output')],
      });
    }
    this.print(this.renderSuggestions(`All nodes have stopped. To start them again: ${suggest('cluster up')}`));
  }

  /** Reports that a node has exited or was removed. An exit is not reported while the whole cluster is stopping. */
  async #reportExit({ dir }: Cluster, node: ClusterNode, exit: ProcessExit): Promise<void> {
    if (exit.code === 0) {
      // The leader alone is not enough: there may be none just now, or the node may have been added again.
      const hasLoggedRemoval = await hasExitedAfterRemoval(node);
      // Only a node with data (`established`) counts as removed, and `node` may have been read before it had any.
      const establishedNode = { ...node, established: true };
      const [row] = (await readLocalClusterStatus(await requireCluster(dir), [establishedNode])).nodes;
      if (hasLoggedRemoval || row?.removed)
        return this.note(`${node.name} was removed from the cluster, and has stopped.`);
    }
    if (this.#stopController.signal.aborted) return;
    this.note(`${node.name} ${describeExit(exit)}. Start it again: ${suggest('cluster start', [node.name])}`);
  }
}

/** `MachineNeededError` offers the nearest snapshot instead of `--machine`, but the nodes need the machine anyway. */
async function askForMachineIfNeeded(error: unknown): Promise<never> {
  const { MachineNeededError } = await import('../../operate/backup/files.ts');
  if (!(error instanceof MachineNeededError)) throw error;
  const owner = describeMachine(getSnapshotMachineName(error.snapshot));
  throw new RaftError(error.code, `This backup is of ${owner}. Nothing was created.`, {
    suggestions: ['Specify its state machine: --machine FILE'],
  });
}

async function restoreAllNodes(cluster: Cluster, snapshot: Snapshot): Promise<void> {
  const { restoreNodes } = await import('../../operate/recovery/restore-nodes.ts');
  const nodes = cluster.nodes.map((node) => ({ ...node, id: nodeId(node.id) }));
  await restoreNodes({ snapshot, clusterId: cluster.clusterId, nodes });
  await editCluster(cluster, async (current) => ({ ...current, unfinished: undefined }));
}

function getDisplayRole({ id }: Pick<ClusterNode, 'id'>, leader: NodeStatus): string {
  if (id === leader.id) return 'leader';
  const votingRights = leader.members.find((member) => member.id === id)?.part;
  if (votingRights === undefined) return 'removed';
  return votingRights === 'learner' ? 'learner' : 'follower';
}

function formatNextSteps({ dir, nodes, machine }: Cluster, launchMode: LaunchMode, hasExistingData: boolean): string {
  const isDetached = launchMode === 'detached';
  const commands = [
    // Many terminals open in the home directory.
    ...(isDetached ? [] : [`cd ${quoteShellArg(process.cwd())}`]),
    ...listFirstRequests(machine, hasExistingData),
    suggest('status'),
    suggest('top'),
    suggest('log inspect', [nodes[0]?.name ?? 'NODE']),
    ...(isDetached ? [suggest('cluster down')] : []),
  ];
  return [
    isDetached ? 'The nodes are running in the background. Next:' : 'Next, in another terminal:',
    ...commands.map((command) => renderSuggestions(`  ${command}`, { dir: omitDefaultDir(dir) })),
    ...(isDetached ? [] : ['Ctrl-C stops all nodes and keeps their data.', '']),
  ].join('\n');
}

function listFirstRequests(machine: Cluster['machine'], hasExistingData: boolean): readonly string[] {
  // The sample write could overwrite one of the user's keys.
  if (machine === 'kv' && hasExistingData) return [suggest('kv list')];
  if (machine === 'kv') return [suggest('kv put', ['greeting', 'hello']), suggest('kv get', ['greeting'])];
  if (isBuiltInName(machine)) return [suggest('command', ['hello'])];
  const request = isDefinedName(machine) ? ['NAME', 'JSON'] : ['TEXT'];
  return [suggest('command', request), suggest('query', request)];
}
