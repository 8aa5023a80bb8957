import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { readNodeIdentity } from '../../node/data-directory.ts';
import { moveDataAside } from '../../node/membership/move-data-aside.ts';
import { editCluster } from '../local/cluster-file.ts';
import type { Cluster, ClusterNode, UnfinishedRecovery } from '../local/cluster-format.ts';
import { findNodeProcess } from '../local/node-process.ts';
import { findUnfinishedRecovery, readGenerations } from '../local/unfinished-recovery.ts';
import { readSurvivor } from './read-survivor.ts';
import {
  finishRecovery,
  getSurvivorUrl,
  type Recovery,
  readRecovery,
  recoverNode,
  throwUntouched,
} from './recover-node.ts';
import type { RecoveryPlan } from './recovery-plan.ts';
import { assignRoles, type NodeRole } from './roles.ts';

/** The roles are saved first, because the logs that show them get moved. Up to 0.9.0, none were saved. */
interface SavedRecovery extends UnfinishedRecovery {
  readonly roles?: readonly NodeRole[];
}

/** Recovers the survivor of a stopped local cluster, and empties the other nodes. Members join it at their next start. */
export async function recoverCluster(cluster: Cluster, plan: RecoveryPlan): Promise<Recovery> {
  await requireAllNodesStopped(cluster);
  const [survivor] = plan.survivors;
  const safeThrough = String(plan.safeThrough);
  const url = getSurvivorUrl(survivor, cluster.nodes.find(({ id }) => id === survivor.identity.id)?.url);
  const roles = assignRoles(cluster, plan);
  const goal = { type: 'recovery', survivorId: survivor.identity.id, clusterId: randomUUID(), safeThrough } as const;
  const unfinished: SavedRecovery = { ...goal, roles, replaces: await readGenerations(cluster, goal) };
  await editCluster(cluster, async (current) => ({ ...current, unfinished })).catch((error) =>
    throwUntouched(survivor, error),
  );
  return await resetOtherNodes(cluster, await recoverNode(survivor, goal.clusterId, safeThrough, url), roles);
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
  // The last configuration is the recovery's own.
  const before = { ...survivor, configurations: survivor.configurations.slice(0, -1) };
  const { roles = assignRoles(cluster, { survivors: [before], strayed: [] }) }: SavedRecovery = unfinished;
  return await resetOtherNodes(cluster, await readRecovery(survivor, clusterId, safeThrough), roles);
}

async function resetOtherNodes(cluster: Cluster, recovery: Recovery, roles: readonly NodeRole[]): Promise<Recovery> {
  const { clusterId, survivor } = recovery;
  const isOther = ({ id }: ClusterNode) => id !== survivor.identity.id;
  // Removed nodes are emptied too: those that missed their removal could elect a leader of the old cluster.
  for (const { id, dataDir } of cluster.nodes.filter(isOther))
    if (existsSync(dataDir) && (await readNodeIdentity(dataDir))?.clusterId !== clusterId)
      await moveDataAside(dataDir, id);
  const applyRole = (node: ClusterNode): readonly ClusterNode[] => {
    const role = roles.find(({ id }) => id === node.id)?.role ?? node.joins ?? 'voter';
    if (role === 'removed') return [];
    // Clear `established` (the node has had data), or the empty data directory would count as data loss.
    return [isOther(node) ? { ...node, joins: role, established: false } : { ...node, joins: node.joins && role }];
  };
  await editCluster(cluster, async (current) => ({
    ...current,
    clusterId,
    unfinished: undefined,
    nodes: current.nodes.flatMap(applyRole),
    removed: [...current.removed, ...roles.flatMap(({ id, name, role }) => (role === 'removed' ? { id, name } : []))],
  }));
  return { ...recovery, roles };
}

export async function requireAllNodesStopped({ nodes }: Cluster): Promise<void> {
  for (const node of nodes) {
    if ((await findNodeProcess(node)).state === 'stopped') continue;
    throw new RaftError('already-running', `${node.name} is running. Nothing was changed.`, {
      suggestions: [`Stop all nodes: ${suggest('cluster down')}`],
    });
  }
}
