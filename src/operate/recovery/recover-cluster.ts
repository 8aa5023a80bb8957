import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { readNodeIdentity } from '../../node/data-directory.ts';
import { moveDataAside } from '../../node/recovery/move-data-aside.ts';
import { editCluster } from '../local/cluster-file.ts';
import type { Cluster } from '../local/cluster-format.ts';
import { findNodeProcess } from '../local/node-process.ts';
import { markFinished } from '../local/unfinished.ts';
import { readSurvivor, type Survivor } from './read-survivor.ts';
import { finishRecovery, type Recovery, readRecovery, recoverNode, requireRecoverable } from './recover-node.ts';

/** Recovers the survivor of a stopped local cluster, and empties the other nodes, which join it at their next start. */
export async function recoverCluster(cluster: Cluster, survivor: Survivor, safeThrough: string): Promise<Recovery> {
  await requireAllNodesStopped(cluster);
  await requireRecoverable(survivor);
  const survivorId = survivor.identity.id;
  const renewed = await editCluster(cluster, async (current) => ({
    ...current,
    clusterId: randomUUID(),
    unfinished: { type: 'recovery', survivorId, safeThrough },
    // Clear `established` (the node has had data), or the empty data directory would count as data loss.
    nodes: current.nodes.map((node) =>
      node.id === survivorId ? node : { ...node, joins: 'voter', established: false },
    ),
  }));
  return await replaceAll(renewed, survivor, safeThrough);
}

/** Finishes an interrupted `recoverCluster`. Undefined if there is none, or if its survivor has lost its data since. */
export async function finishClusterRecovery(cluster: Cluster): Promise<Recovery | undefined> {
  const { unfinished, nodes } = cluster;
  if (unfinished?.type !== 'recovery') return undefined;
  const node = nodes.find(({ id }) => id === unfinished.survivorId);
  if (node === undefined) return undefined;
  await requireAllNodesStopped(cluster);
  await finishRecovery(node.name, node.dataDir);
  if ((await readNodeIdentity(node.dataDir)) === undefined) return undefined;
  const survivor = await readSurvivor(node.name, node.dataDir);
  return survivor.damage === undefined ? await replaceAll(cluster, survivor, unfinished.safeThrough) : undefined;
}

/** Skips the nodes that are already in the new cluster, so that it can be repeated. */
async function replaceAll(cluster: Cluster, survivor: Survivor, safeThrough: string): Promise<Recovery> {
  const { clusterId, nodes } = cluster;
  for (const { id, dataDir } of nodes) {
    if (id === survivor.identity.id || !existsSync(dataDir)) continue;
    if ((await readNodeIdentity(dataDir))?.clusterId !== clusterId) await moveDataAside(dataDir, id);
  }
  const recovery =
    survivor.identity.clusterId === clusterId
      ? await readRecovery(survivor, clusterId, safeThrough)
      : await recoverNode(survivor, clusterId, safeThrough);
  await markFinished(cluster);
  return recovery;
}

async function requireAllNodesStopped({ nodes }: Cluster): Promise<void> {
  for (const node of nodes) {
    if ((await findNodeProcess(node)).state === 'stopped') continue;
    throw new RaftError('already-running', `${node.name} is running. Nothing was changed.`, {
      suggestions: [`Stop all nodes: ${suggest('cluster down')}`],
    });
  }
}
