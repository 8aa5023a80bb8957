import { readPendingReplacement } from '../../inspect/log/pending-files.ts';
import { openDataDisk, readNodeIdentity } from '../../node/data-directory.ts';
import { readGeneration } from '../../raft/storage/pending-replacement.ts';
import { readSurvivor, type Survivor } from '../recovery/read-survivor.ts';
import type { Cluster, ClusterNode, UnfinishedRecovery } from './cluster-format.ts';

/**
 * Returns the recovery in `cluster.json` if it must be finished. It holds from the moment that the survivor's new files
 * are marked. It is void if the survivor is damaged or another node has run since: the others may then have the best data.
 */
export async function findUnfinishedRecovery(
  cluster: Cluster,
  { readsLog = true } = {},
): Promise<(UnfinishedRecovery & { readonly node: ClusterNode }) | undefined> {
  const { unfinished, nodes } = cluster;
  if (unfinished?.type !== 'recovery') return undefined;
  const node = nodes.find(({ id }) => id === unfinished.survivorId);
  if (node === undefined) return undefined;
  const isMarked = (await readPendingReplacement(node.dataDir))?.cause.type === 'recovery';
  if (!isMarked) {
    if ((await readNodeIdentity(node.dataDir))?.clusterId !== unfinished.clusterId) return undefined;
    const isUsable = ({ damage, isBehindSnapshot }: Survivor) => damage === undefined && !isBehindSnapshot;
    if (readsLog && !(await readSurvivor(node.name, node.dataDir).then(isUsable, () => false))) return undefined;
  }
  const generations = await readGenerations(cluster, unfinished);
  return generations.every((each) => unfinished.replaces.includes(each)) ? { ...unfinished, node } : undefined;
}

/** Returns the incarnation and start count of each node that is outside the new cluster, except the survivor. */
export async function readGenerations(
  { nodes }: Cluster,
  { survivorId, clusterId }: Pick<UnfinishedRecovery, 'survivorId' | 'clusterId'>,
): Promise<readonly string[]> {
  const generations = [];
  for (const { id, dataDir } of nodes) {
    const identity = await readNodeIdentity(dataDir);
    if (id === survivorId || identity === undefined || identity.clusterId === clusterId) continue;
    generations.push(`${identity.incarnation} ${(await readGeneration(await openDataDisk(dataDir))).startCount}`);
  }
  return generations;
}
