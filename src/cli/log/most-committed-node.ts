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

/**
 * Returns the most committed peer of the node in `dataDir`. Returns undefined if that node is not in a local cluster
 * or has no peers.
 */
export async function findMostCommittedPeer(dataDir: string): Promise<ClusterNode | undefined> {
  const own = resolve(dataDir);
  const cluster = await readCluster(dirname(own)).catch(() => undefined);
  if (cluster?.nodes.some((node) => node.dataDir === own) !== true) return undefined;
  return await pickMostCommitted(cluster.nodes.filter((node) => node.dataDir !== own));
}

async function pickMostCommitted(nodes: readonly ClusterNode[]): Promise<ClusterNode | undefined> {
  const hints = await Promise.all(
    // The log of one node can be missing or unreadable while another one is good.
    nodes.map(({ dataDir }) =>
      locateLog(dataDir)
        .then(readCommitHint)
        .catch(() => 0n),
    ),
  );
  const most = hints.reduce(maxBigInt, 0n);
  return nodes[hints.indexOf(most)];
}
