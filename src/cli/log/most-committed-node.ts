import { dirname, resolve } from 'node:path';
import { readCommitHint } from '../../inspect/source/commit-hint.ts';
import { locateLog } from '../../inspect/source/locate.ts';
import { verifyLog } from '../../inspect/source/verify.ts';
import { requirePresent } from '../../lib/assert.ts';
import { maxBigInt } from '../../lib/math.ts';
import { readCluster, requireCluster } from '../../operate/local/cluster-file.ts';
import type { ClusterNode } from '../../operate/local/cluster-format.ts';

/** Returns the node of a local cluster with the most entries known to be committed. An intact log wins a tie. */
export async function findMostCommittedNode(dir: string | undefined): Promise<ClusterNode> {
  const { nodes } = await requireCluster(dir, 'Or name a log: raft log blame KEY LOG');
  return requirePresent(await pickMostCommitted(nodes), 'a node of the cluster');
}

/** Like `findMostCommittedNode`, but among the peers of the node in `dataDir`. Undefined without local peers. */
export async function findMostCommittedPeer(dataDir: string): Promise<ClusterNode | undefined> {
  const selfDataDir = resolve(dataDir);
  const cluster = await readCluster(dirname(selfDataDir)).catch(() => undefined);
  if (cluster?.nodes.some((node) => node.dataDir === selfDataDir) !== true) return undefined;
  return await pickMostCommitted(cluster.nodes.filter((node) => node.dataDir !== selfDataDir));
}

async function pickMostCommitted(nodes: readonly ClusterNode[]): Promise<ClusterNode | undefined> {
  const commitIndexes = await Promise.all(
    // A missing or unreadable log counts as 0.
    nodes.map(({ dataDir }) =>
      locateLog(dataDir)
        .then(readCommitHint)
        .catch(() => 0n),
    ),
  );
  const highestCommitIndex = commitIndexes.reduce(maxBigInt, 0n);
  const candidates = nodes.filter((_, i) => commitIndexes[i] === highestCommitIndex);
  if (candidates.length > 1) for (const node of candidates) if (await isIntact(node).catch(() => false)) return node;
  return candidates[0];
}

async function isIntact({ dataDir }: ClusterNode): Promise<boolean> {
  // The node may be running, and a write in progress is not damage.
  for await (const { ok } of verifyLog(await locateLog(dataDir), { writerStatus: 'unknown' })) if (!ok) return false;
  return true;
}
