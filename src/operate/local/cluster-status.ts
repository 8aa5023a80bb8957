import { join } from 'node:path';
import { fetchNodeStatuses } from '../../client/ask-statuses.ts';
import { findLeaderWithQuorum } from '../../client/protocol/leadership.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { dirFlag } from './names.ts';
import { findProcess, type NodeState } from './node-process.ts';

/** A node in `raft cluster status --json`. */
interface ClusterRow {
  readonly id: string;
  readonly name: string;
  /** Its address, even if it is stopped. */
  readonly url: string;
  readonly pid: number | null;
  readonly state: NodeState;
  /** Whether it was removed from the cluster, so that it stopped by itself. */
  readonly removed: boolean;
  readonly dataDir: string;
  /** The directory of its log files. */
  readonly log: string;
  /** The file with its output. */
  readonly output: string;
}

/** `raft cluster status --json`. */
export interface ClusterDocument {
  readonly dir: string;
  readonly nodes: readonly ClusterRow[];
}

/** The state of some nodes of a cluster. Asks the running nodes whether stopped ones were removed. */
export async function clusterDocument(
  cluster: Cluster,
  nodes: readonly ClusterNode[],
): Promise<ClusterDocument> {
  const rows = await Promise.all(nodes.map((node) => clusterRow(node)));
  const stopped = nodes.filter((_, position) => rows[position]?.state === 'stopped');
  const removed = stopped.length === 0 ? [] : await removedAmong(stopped, cluster);
  return { dir: cluster.dir, nodes: rows.map((row) => ({ ...row, removed: removed.includes(row.id) })) };
}

/** What to do about removed nodes that are still in the cluster directory. */
export function removedLines(names: readonly string[], dir: string): readonly string[] {
  if (names.length === 0) return [];
  return [
    `${names.join(', ')} ${names.length === 1 ? 'was' : 'were'} removed from the cluster.`,
    `raft cluster remove ${names.join(' ')}${dirFlag(dir)}   # also removes them from the cluster directory`,
  ];
}

async function clusterRow(node: ClusterNode): Promise<Omit<ClusterRow, 'removed'>> {
  const process = await findProcess(node);
  const { id, name, dataDir, output } = node;
  const { pid, url } =
    process.state === 'stopped' ? { pid: null, url: node.url } : { ...process.identity, url: process.url };
  return { id, name, url, pid, state: process.state, dataDir, log: join(dataDir, 'log'), output };
}

/** The ids of stopped nodes that the leader does not have as members; none without a leader. */
async function removedAmong(stopped: readonly ClusterNode[], cluster: Cluster): Promise<readonly string[]> {
  const processes = await Promise.all(cluster.nodes.map((node) => findProcess(node)));
  const urls = processes.flatMap((process) => (process.state === 'running' ? process.url : []));
  const leader = findLeaderWithQuorum(
    (await fetchNodeStatuses(urls, cluster)).filter((status) => status !== undefined),
  );
  if (leader === undefined) return [];
  // A node that is not established is just being added.
  return stopped
    .filter(({ id, established }) => established && !leader.members.some((member) => member.id === id))
    .map(({ id }) => id);
}
