import { RaftError } from '../../lib/errors.ts';
import { editCluster, markEstablished } from '../../operate/local/cluster-file.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { saveMachineFile } from '../../operate/local/cluster-machine.ts';
import type { ClusterSettings } from '../../operate/local/cluster-settings.ts';
import { clearLinkFaults } from '../../operate/local/link-faults.ts';
import { DEFAULT_CLUSTER_DIR } from '../../operate/local/names.ts';
import { CLUSTER_DEFAULTS, findRunningCluster, prepareCluster, saveSettings } from '../../operate/local/prepare.ts';
import { nodeId } from '../../raft/model/brands.ts';
import { describeMachine } from '../../raft/model/machine-name.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import { getSnapshotMachineName } from '../../raft/sessions/session-snapshot.ts';
import { formatSnapshotPosition, loadSnapshotArgument } from '../backup/snapshot-argument.ts';
import { STDIO_PATH } from '../flags/parse-values.ts';
import { printWarning } from '../io/paragraph.ts';
import { loadClusterMachine, requireLoadableMachine, requireRestorable } from '../node/machine-checks.ts';

type SnapshotParameters = Parameters<typeof loadSnapshotArgument>;

type UpFlags = SnapshotParameters[1] & {
  readonly [Name in 'dir' | 'restore']?: string | undefined;
} & { readonly [Name in 'nodes' | 'base-port' | 'election-timeout-ms']?: number | undefined } & {
  readonly tls?: boolean;
  readonly 'if-needed'?: boolean;
};

/** Creates, restores or updates the files of a cluster for `raft cluster up`. `origin` describes a restored state. */
export async function setUpCluster(
  flags: UpFlags,
  note: (text: string | undefined) => void,
  command: SnapshotParameters[3],
): Promise<{ readonly cluster: Cluster; readonly isRunning?: true; readonly origin?: string | undefined }> {
  const { machine, machineFile } = flags.machine === undefined ? {} : await loadClusterMachine(flags.machine);
  const snapshot =
    flags.restore === undefined
      ? undefined
      : await loadSnapshotArgument(flags.restore, flags, note, command).catch(askForMachineIfNeeded);
  if (snapshot !== undefined) requireRestorable(snapshot, machine ?? CLUSTER_DEFAULTS.machine);
  const settings: Required<ClusterSettings> = {
    electionTimeoutMs: flags['election-timeout-ms'],
    allowedHosts: undefined,
  };
  const options = {
    dir: flags.dir ?? DEFAULT_CLUSTER_DIR,
    count: flags.nodes,
    basePort: flags['base-port'],
    machine,
    machineFile,
    ...settings,
    tls: flags.tls === true,
    isRestore: snapshot !== undefined,
  };
  const running = flags['if-needed'] ? await findRunningCluster(options) : undefined;
  if (running !== undefined) return { cluster: running, isRunning: true };
  const preparedCluster = await prepareCluster(options);
  const { warnings = [] } = await requireLoadableMachine(await saveMachineFile(preparedCluster, machineFile));
  for (const text of warnings) printWarning(text);
  await saveSettings(preparedCluster, settings);
  if (snapshot !== undefined) await restoreAllNodes(preparedCluster, snapshot);
  // Mark the nodes that have data as "established", so that an empty data directory is later recognized as data loss.
  const cluster = await markEstablished(preparedCluster);
  await clearLinkFaults(cluster);
  const source = flags.restore === STDIO_PATH ? 'the snapshot' : flags.restore;
  return { cluster, origin: snapshot && `the state of ${source} after ${formatSnapshotPosition(snapshot)}` };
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
