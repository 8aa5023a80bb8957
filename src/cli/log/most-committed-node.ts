import { dirname, resolve } from 'node:path';
import { readCommitHint } from '../../inspect/source/commit-hint.ts';
import { locateLog } from '../../inspect/source/locate.ts';
import { requirePresent } from '../../lib/assert.ts';
import { maxBigInt } from '../../lib/math.ts';
import { readCluster, requireCluster } from '../../operate/local/cluster-file.ts';
import type { ClusterNode } from '../../operate/local/cluster-format.ts';

/** Returns the node of a local cluster whose log contains the most entries that are known to be committed. */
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
  return nodes[commitIndexes.indexOf(highestCommitIndex)];
}
