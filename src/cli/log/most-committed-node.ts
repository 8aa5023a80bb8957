import { dirname } from 'node:path';
import { readCommitHint } from '../../inspect/log/commit-hint.ts';
import { getDataDirectory, type LogLocation, locateLog } from '../../inspect/log/locate.ts';
import type { NamedLog } from '../../inspect/log/log-cursor.ts';
import { verifyLog } from '../../inspect/log/verify.ts';
import { requirePresent } from '../../lib/assert.ts';
import { compareBigInts } from '../../lib/math.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { readCluster, requireClusterFiles } from '../../operate/local/cluster-file.ts';
import type { ClusterNode } from '../../operate/local/cluster-format.ts';

/** Returns the node of a local cluster with the most entries known to be committed. An intact log wins a tie. */
export async function findMostCommittedNode(dir: string | undefined): Promise<ClusterNode> {
  const { nodes } = await requireClusterFiles(dir, `Or name a log: ${suggest('log blame', ['KEY', 'LOG'])}`);
  const ranked = await rankByCommitIndex(nodes);
  const best = requirePresent(ranked[0], 'a node of the cluster');
  const tied = ranked.filter(({ commitIndex }) => commitIndex === best.commitIndex);
  if (tied.length > 1) for (const { node } of tied) if (await isIntact(node).catch(() => false)) return node;
  return best.node;
}

/** Returns the logs of the local peers of the node that owns `log`, most committed first, named by data directory. */
export async function listPeerLogs(log: LogLocation): Promise<readonly NamedLog[]> {
  const selfDataDir = getDataDirectory(log);
  if (selfDataDir === undefined) return [];
  const cluster = await readCluster(dirname(selfDataDir)).catch(() => undefined);
  if (cluster?.nodes.some((node) => node.dataDir === selfDataDir) !== true) return [];
  const logs: NamedLog[] = [];
  for (const { node } of await rankByCommitIndex(cluster.nodes.filter((node) => node.dataDir !== selfDataDir))) {
    const location = await locateLog(node.dataDir).catch(() => undefined);
    if (location !== undefined) logs.push({ name: node.dataDir, location, writerStatus: 'unknown' });
  }
  return logs;
}

async function rankByCommitIndex(nodes: readonly ClusterNode[]) {
  const ranked = await Promise.all(
    nodes.map(async (node) => ({
      node,
      // A missing or unreadable log counts as 0.
      commitIndex: await locateLog(node.dataDir)
        .then(readCommitHint)
        .catch(() => 0n),
    })),
  );
  return ranked.toSorted((a, b) => compareBigInts(b.commitIndex, a.commitIndex));
}

async function isIntact({ dataDir }: ClusterNode): Promise<boolean> {
  // The node may be running, and a write in progress is not damage.
  for await (const { ok } of verifyLog(await locateLog(dataDir), { writerStatus: 'unknown' })) if (!ok) return false;
  return true;
}
