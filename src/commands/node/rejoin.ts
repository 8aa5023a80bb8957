import { dirname, resolve } from 'node:path';
import { prose } from '../../cli/base-command.ts';
import type { ServerFlags } from '../../cli/cluster/cluster-flags.ts';
import { renderClusterTable } from '../../cli/cluster/cluster-rows.ts';
import { findCluster, loadCredentials } from '../../cli/cluster/find-cluster.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { directoryFlag, serverFlags } from '../../cli/flags/flags.ts';
import { createMachineFlag, loadMachine } from '../../cli/flags/machine-flag.ts';
import { paragraph, warning } from '../../cli/io/paragraph.ts';
import { rejectFormerLeaderName } from '../../cli/members/arguments.ts';
import { MembershipCommand } from '../../cli/members/membership-command.ts';
import { requireLoadableMachine } from '../../cli/node/machine-checks.ts';
import { createNoSettingsError } from '../../cli/node/suggest-fresh-join.ts';
import { clearVariables } from '../../cli/node/variables.ts';
import { fetchClusterView } from '../../client/admin/cluster-view.ts';
import { createUsageError, RaftError, toRaftError } from '../../lib/errors.ts';
import { LEADER_ALIAS } from '../../lib/find-node.ts';
import { CLIENT_TIMEOUT_MS, MEMBERSHIP_CHANGE_TIMEOUT_MS } from '../../lib/limits.ts';
import { suggestContainerStop } from '../../lib/sys/container.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { JoinSuffrage } from '../../node/membership/decide-step.ts';
import { findClusterToRejoin, readRecordedPeers } from '../../node/membership/find-cluster.ts';
import { describeMissingWrites, type MissingWrites } from '../../node/membership/missing-writes.ts';
import { prepareRejoin } from '../../node/membership/rejoin.ts';
import { requireSavedMachine } from '../../node/node-settings.ts';
import { readSettingsToResume } from '../../node/resume-settings.ts';
import { editCluster, readCluster, requireCluster, selectNodes } from '../../operate/local/cluster-file.ts';
import { readLocalClusterStatus } from '../../operate/local/cluster-status.ts';
import { getLocalCertificatePath, isTlsNode } from '../../operate/local/cluster-tls.ts';
import { startAndJoin } from '../../operate/local/join-node.ts';
import { stopNodes } from '../../operate/local/stop-nodes.ts';
import { toTargetCluster } from '../../operate/target-cluster.ts';
import { isBuiltInName } from '../../raft/model/machine-name.ts';
import { createSystemProcessTable } from '../../raft/processes.ts';
import { readLiveLock } from '../../raft/storage/lock.ts';
import { NodeRun } from './run.ts';

export class NodeRejoin extends MembershipCommand {
  static override summary = 'Rebuild a node that has lost data, by removing it and adding it back.';

  static override description =
    prose`Use this if a node's data is damaged, restored from an older copy, or (in a local cluster) missing. The old
files are moved into a subdirectory, and the node votes again once it has caught up with the log. Name a node in the
local cluster, or run the command on the node's host with --data-dir. A node that is not part of a local cluster then
runs in the foreground.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> node2',
    '<%= config.bin %> <%= command.id %> --data-dir /var/lib/raft --server http://10.0.0.2:7600',
  ];

  static override args = { node: optionalArgument('A node of the local cluster (name, ID, address or "leader").') };

  static override flags = {
    'data-dir': directoryFlag({ description: "The node's data directory." }),
    machine: createMachineFlag(
      'With --data-dir: your state machine file. If the node needs one and you omit it, start the node yourself afterwards.',
    ),
    ...serverFlags,
    server: {
      ...serverFlags.server,
      description:
        'With --data-dir: addresses of other members. Default: $RAFT_SERVER. If the directory records the initial members, they take precedence over that variable.',
    },
    tls: { ...serverFlags.tls, description: "With --data-dir: TLS client certificate. Default: the node's own." },
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(NodeRejoin);
    const dataDir = flags['data-dir'];
    if ((args.node === undefined) === (dataDir === undefined))
      throw createUsageError('Give the name of a node of the local cluster, or --data-dir.');
    if (dataDir === undefined) await this.#rejoinLocalClusterNode(args.node ?? '', flags);
    else await this.#rejoinByDataDir(dataDir, flags);
  }

  async #rejoinLocalClusterNode(name: string, { dir, server }: ServerFlags): Promise<void> {
    const cluster = await requireCluster(dir);
    const [node] = await selectNodes(cluster, [name]);
    if (node === undefined) return;
    if (server !== undefined)
      this.note(`--server is ignored: ${node.name} rejoins the local cluster in ${cluster.dir}.`);
    await requireLoadableMachine(cluster);
    const targetCluster = toTargetCluster(cluster);
    if (name === LEADER_ALIAS && node.name !== name)
      await rejectFormerLeaderName(await fetchClusterView(targetCluster, CLIENT_TIMEOUT_MS), [name]);
    const certificate = await loadCredentials(isTlsNode(node) ? [getLocalCertificatePath(cluster, node)] : undefined);
    const { oldDataDir, missingWrites, join } = await prepareRejoin({
      dataDir: node.dataDir,
      id: node.id,
      machine: cluster.machine,
      startup: undefined,
      formerPart: node.joins ?? undefined,
      targetCluster,
      certificate,
      stopNode: () => stopNodes([node], { command: 'raft node rejoin' }),
      withProgress: this.withProgress,
      warn: this.noteText,
    });
    this.#noteOldData(oldDataDir, missingWrites);
    const memberKind: JoinSuffrage = join.part === 'learner' ? 'learner' : 'voter';
    // If `established` stayed true, the empty data directory would count as data loss.
    const resetNode = { ...node, joins: memberKind, established: false };
    const updatedCluster = await editCluster(cluster, async (current) => ({
      ...current,
      nodes: current.nodes.map((each) => (each.id === node.id ? resetNode : each)),
    }));
    await startAndJoin(updatedCluster, resetNode, {
      joins: memberKind,
      timeoutMs: MEMBERSHIP_CHANGE_TIMEOUT_MS,
      withProgress: this.withProgress,
    });
    const status = await readLocalClusterStatus(updatedCluster, [resetNode]);
    this.printResult({ ...status, oldDataDir, missingWrites }, () =>
      renderClusterTable(status, new Map([[node.id, memberKind]]), 'membership'),
    );
    if (memberKind === 'voter') await this.noteFaultTolerance(targetCluster);
  }

  async #rejoinByDataDir(
    dataDir: string,
    flags: ServerFlags & { readonly machine?: string | undefined },
  ): Promise<void> {
    const cluster = await readCluster(dirname(resolve(dataDir))).catch(() => undefined);
    const localNode = cluster?.nodes.find((node) => node.dataDir === resolve(dataDir));
    if (cluster !== undefined && localNode !== undefined) {
      this.overrideClusterFlags({ dir: cluster.dir });
      return this.#rejoinLocalClusterNode(localNode.name, { ...flags, dir: cluster.dir });
    }
    const startupSettings = await readSettingsToResume(dataDir);
    if (startupSettings === undefined) throw await createNoSettingsError(dataDir, flags);
    if (flags.machine !== undefined) requireSavedMachine((await loadMachine(flags.machine)).name, startupSettings);
    const nodeCredentials = await loadCredentials(startupSettings.tls?.files);
    const clientCredentials = flags.tls === undefined ? nodeCredentials : await loadCredentials(flags.tls);
    const recorded = await readRecordedPeers(dataDir, startupSettings);
    // After an interrupted rejoin, only the settings still have the addresses.
    const joinUrls = flags.dir === undefined ? (startupSettings.join?.servers ?? []) : [];
    const rememberedUrls = recorded.initialUrls.length > 0 ? recorded.initialUrls : joinUrls;
    const areServersRemembered = flags.server === undefined && rememberedUrls.length > 0;
    const servers = areServersRemembered ? rememberedUrls : await findOtherMembers(dataDir, flags);
    const runningNodeLock = await readLiveLock(dataDir, createSystemProcessTable());
    if (runningNodeLock !== undefined) {
      throw new RaftError(
        'already-running',
        `Node ${startupSettings.id} is running. Stop it first. Nothing was changed.`,
        {
          suggestions: suggestContainerStop(runningNodeLock) ?? [
            `kill ${runningNodeLock.pid}   # then repeat this command`,
          ],
        },
      );
    }
    const { leader, targetCluster } = await findClusterToRejoin({
      dataDir,
      startup: startupSettings,
      recorded,
      servers,
      usesRecordedUrls: areServersRemembered,
      areServersRemembered,
      acceptsOtherCluster: true,
      credentials: clientCredentials,
    });
    const { clusterId, leaderUrl } = leader;
    if (clusterId !== recorded.clusterId) {
      const origin = recorded.clusterId === undefined ? 'an unknown cluster' : `cluster ${recorded.clusterId}`;
      this.note(`Joining cluster ${clusterId} at ${leaderUrl}. The data here is from ${origin}.`);
    }
    const { withProgress } = this;
    const { oldDataDir, missingWrites } = await prepareRejoin({
      dataDir,
      id: startupSettings.id,
      machine: startupSettings.machine,
      startup: startupSettings,
      targetCluster,
      certificate: nodeCredentials,
      withProgress,
      warn: this.noteText,
    });
    this.#noteOldData(oldDataDir, missingWrites);
    if (flags.machine === undefined && !isBuiltInName(startupSettings.machine)) {
      const message = 'Now start the node as before. It will rejoin and copy the data from the other nodes.';
      return this.printResult({ oldDataDir, missingWrites }, () => paragraph(message));
    }
    const machineFlags = flags.machine === undefined ? [] : ['--machine', flags.machine];
    // From here on `raft node run` handles signals. This command must not exit before the node has stopped.
    this.setSignalHandler(() => {});
    clearVariables();
    await NodeRun.run(['--data-dir', dataDir, ...machineFlags], this.config);
  }

  #noteOldData(oldDataDir: string, missingWrites: MissingWrites): void {
    this.note(`The old data is in ${oldDataDir}.`);
    if (missingWrites.verdict === 'unknown') this.note("It could not be compared with the leader's log.");
    const [message, ...commands] = describeMissingWrites(missingWrites);
    if (message !== undefined) this.note([warning(message), commands]);
  }
}

/** Finds members from `--server` or the cluster directory, for a node that has no initial peers to contact. */
async function findOtherMembers(dataDir: string, flags: ServerFlags): Promise<readonly string[]> {
  try {
    return (await findCluster(flags)).servers;
  } catch (error) {
    const { code } = toRaftError(error);
    if (code !== 'no-such-file' || flags.dir !== undefined) throw error;
    throw new RaftError(code, 'This node needs the address of another member. Nothing was changed.', {
      suggestions: [suggest('node rejoin', [{ 'data-dir': dataDir, server: 'URL' }])],
    });
  }
}
