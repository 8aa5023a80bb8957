import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { readNodeIdentity } from '../../node/data-directory.ts';
import { moveDataAside } from '../../node/recovery/move-data-aside.ts';
import { editCluster } from '../local/cluster-file.ts';
import type { Cluster, ClusterNode } from '../local/cluster-format.ts';
import { findNodeProcess } from '../local/node-process.ts';
import { findUnfinishedRecovery, readGenerations } from '../local/unfinished-recovery.ts';
import { readSurvivor, type Survivor } from './read-survivor.ts';
import { finishRecovery, type Recovery, readRecovery, recoverNode, throwUntouched } from './recover-node.ts';

/** Recovers the survivor of a stopped local cluster, and empties the other nodes, which join it at their next start. */
export async function recoverCluster(cluster: Cluster, survivor: Survivor, safeThrough: string): Promise<Recovery> {
  await requireAllNodesStopped(cluster);
  const goal = { type: 'recovery', survivorId: survivor.identity.id, clusterId: randomUUID(), safeThrough } as const;
  const unfinished = { ...goal, replaces: await readGenerations(cluster, goal) };
  await editCluster(cluster, async (current) => ({ ...current, unfinished })).catch((error) =>
    throwUntouched(survivor, error),
  );
  return await resetOtherNodes(cluster, await recoverNode(survivor, goal.clusterId, safeThrough));
}

/** Finishes an interrupted `recoverCluster`. Undefined if there is none, or if `isNamed` rejects its survivor. */
export async function finishClusterRecovery(
  cluster: Cluster,
  isNamed: (dataDir: string) => boolean,
): Promise<Recovery | undefined> {
  const unfinished = await findUnfinishedRecovery(cluster);
  if (unfinished === undefined || !isNamed(unfinished.node.dataDir)) return undefined;
  const { node, clusterId, safeThrough } = unfinished;
  await requireAllNodesStopped(cluster);
  await finishRecovery(node.name, node.dataDir);
  const survivor = await readSurvivor(node.name, node.dataDir);
  if (survivor.damage !== undefined) return undefined;
  return await resetOtherNodes(cluster, await readRecovery(survivor, clusterId, safeThrough));
}

async function resetOtherNodes(cluster: Cluster, recovery: Recovery): Promise<Recovery> {
  const { clusterId, survivor } = recovery;
  const isOther = ({ id }: ClusterNode) => id !== survivor.identity.id;
  for (const { id, dataDir } of cluster.nodes.filter(isOther))
    if (existsSync(dataDir) && (await readNodeIdentity(dataDir))?.clusterId !== clusterId)
      await moveDataAside(dataDir, id);
  await editCluster(cluster, async (current) => ({
    ...current,
    clusterId,
    unfinished: undefined,
    // Clear `established` (the node has had data), or the empty data directory would count as data loss.
    nodes: current.nodes.map((node) => (isOther(node) ? { ...node, joins: 'voter', established: false } : node)),
  }));
  return recovery;
}

export async function requireAllNodesStopped({ nodes }: Cluster): Promise<void> {
  for (const node of nodes) {
    if ((await findNodeProcess(node)).state === 'stopped') continue;
    throw new RaftError('already-running', `${node.name} is running. Nothing was changed.`, {
      suggestions: [`Stop all nodes: ${suggest('cluster down')}`],
    });
  }
}
