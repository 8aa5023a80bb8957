import { dirname, resolve } from 'node:path';
import { readCommitHint } from '../../inspect/source/commit-hint.ts';
import { locateLog } from '../../inspect/source/locate.ts';
import { requirePresent } from '../../lib/assert.ts';
import { maxBigInt } from '../../lib/bigint.ts';
import { readCluster, requireCluster } from '../../operate/local/cluster-file.ts';
import type { ClusterNode } from '../../operate/local/cluster-format.ts';

/** The node of a local cluster whose log has the most entries that are known to be committed. */
export async function mostCommittedNode(dir: string | undefined): Promise<ClusterNode> {
  const { nodes } = await requireCluster(dir, 'Or name a log: raft log blame KEY LOG');
  return requirePresent(await mostCommitted(nodes), 'a node of the cluster');
}

/** The best other node of the local cluster whose node has this data directory; undefined if there is none. */
export async function otherNode(dataDir: string): Promise<ClusterNode | undefined> {
  const own = resolve(dataDir);
  const cluster = await readCluster(dirname(own)).catch(() => undefined);
  if (cluster?.nodes.some((node) => node.dataDir === own) !== true) return undefined;
  return await mostCommitted(cluster.nodes.filter((node) => node.dataDir !== own));
}

async function mostCommitted(nodes: readonly ClusterNode[]): Promise<ClusterNode | undefined> {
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
