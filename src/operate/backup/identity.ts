// Checks that a running cluster is the one that a backup was taken from, and has not been rolled back.

import type { ClusterView } from '../../client/admin/cluster-view.ts';
import { requirePresent } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { isInPod } from '../../lib/sys/container.ts';
import { POD_GUIDES } from '../../lib/text/pods.ts';
import type { MachineType } from '../../machines/machine-type.ts';
import { LEVEL_MAX } from '../../raft/model/level.ts';
import {
  canMachinesMix,
  canOwnSnapshot,
  describeMachine,
  describeMismatch,
  WrongMachineError,
} from '../../raft/model/machine-name.ts';
import { getSnapshotMachineName } from '../../raft/sessions/session-snapshot.ts';
import { getIncarnationMarkerPath, listBackup } from './directory.ts';
import { type ClusterLogPosition, readBackupSnapshot, returnIfDamagedOrMissing, writeMarker } from './files.ts';

const NEW_DIRECTORY_ADVICE = 'Choose a new directory. A cluster that was restored or recovered needs one, too.';

/**
 * Checks that the backup has seen at least one responding node before, and records the new nodes. The check compares
 * incarnations (random ids of data directories), because a recreated cluster has the same cluster id. Set `isProven`
 * to skip the check if a matching log entry has already identified the cluster.
 *
 * Records each node as a permanent marker file, and returns the path of one marker: if that file disappears, `dir` was
 * emptied. If all responding nodes are new, throws `configuration`, or `unreachable` if some member did not respond.
 */
export async function verifyAndRecordNodes(dir: string, view: ClusterView, { isProven = false } = {}): Promise<string> {
  const statuses = view.answers.flatMap(({ status }) => status ?? []);
  if (statuses.length === 0) throw view.rejectionError ?? new RaftError('unreachable', 'No node answered.');
  const { incarnations, snapshots, entriesFiles } = await listBackup(dir);
  const newIncarnations = statuses
    .map(({ incarnation }) => encodeURIComponent(incarnation))
    .filter((name) => !incarnations.includes(name));
  // The backup has data, but knows none of the responding nodes.
  if (!isProven && snapshots.length + entriesFiles.length > 0 && newIncarnations.length === statuses.length) {
    // Some member has not responded, and the backup may know that one.
    if (view.membersSource?.members.some(({ id }) => !statuses.some((status) => status.id === id)))
      throw new RaftError('unreachable', `None of the nodes known to this backup answered: ${view.responseSummary}.`);
    throw new RaftError(
      'configuration',
      `${dir} may be the backup of another cluster: none of these nodes are known to it.`,
      { suggestions: suggestNewDirectory() },
    );
  }
  for (const name of newIncarnations) await writeMarker(getIncarnationMarkerPath(dir, name));
  return getIncarnationMarkerPath(dir, requirePresent(newIncarnations[0] ?? incarnations[0], 'a node that was seen'));
}

/** Throws `configuration` if the cluster runs another machine than `machine`. */
export function requireClusterMachine(clusterMachine: string, machine: MachineType): void {
  if (canMachinesMix(clusterMachine, machine.name)) return;
  throw new WrongMachineError(`The cluster runs ${describeMismatch(clusterMachine, machine.name)}.`, [
    'Correct --machine, or omit it.',
  ]);
}

/** Throws `configuration` if the newest readable snapshot in `dir` is of another machine than the cluster runs. */
export async function requireBackupMachine(clusterMachine: string, dir: string): Promise<void> {
  for (const file of (await listBackup(dir)).snapshots.toReversed()) {
    const snapshot = await readBackupSnapshot(file).catch(returnIfDamagedOrMissing);
    // A newer level may encode the state differently.
    if (snapshot instanceof RaftError || (snapshot.info.level ?? 0) > LEVEL_MAX) continue;
    const owner = getSnapshotMachineName(snapshot);
    if (canOwnSnapshot(clusterMachine, owner)) return;
    throw new WrongMachineError(
      `${dir} is a backup of ${describeMachine(owner)}, but the cluster runs ${describeMachine(clusterMachine)}.`,
      ['Choose a new directory.'],
    );
  }
}

/**
 * Whether the cluster lacks an entry that the backup has saved. Checks only the leader, which must have every committed
 * entry (§5.4). False without a leader. The caller must fetch the view after the entry was saved.
 */
export function isClusterBehind({ leader }: ClusterView, { index, term }: ClusterLogPosition): boolean {
  return leader !== undefined && (leader.lastIndex < index || leader.term < term);
}

export function createDivergedHistoryError(reason: string): RaftError {
  return new RaftError(
    'configuration',
    `The cluster has diverged from this backup: ${reason}. It was rolled back or bootstrapped again.`,
    { suggestions: ['Keep this backup: it has entries that the cluster lacks. Back up into a new directory.'] },
  );
}

function suggestNewDirectory(): readonly string[] {
  const podAdvice = `In Kubernetes, move the old backup aside instead, as at the end of ${POD_GUIDES.recover}`;
  return [NEW_DIRECTORY_ADVICE, ...(isInPod() ? [podAdvice] : [])];
}

export function createOtherClusterBackupError(dir: string, reason: string): RaftError {
  return new RaftError('configuration', `${dir} is the backup of another cluster: ${reason}.`, {
    suggestions: suggestNewDirectory(),
  });
}
