import { join } from 'node:path';
import { fetchNodeStatuses } from '../../client/fetch-statuses.ts';
import { findLeaderWithQuorum, findNewestConfigStatus } from '../../client/protocol/leadership.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { readRemovedNodeIds } from './current-members.ts';
import { omitDefaultDir } from './names.ts';
import { findNodeProcess, type NodeState } from './node-process.ts';

/** A node in `raft cluster status --json`. */
interface ClusterNodeRow {
  readonly id: string;
  readonly name: string;
  /** The node's address, even if the node is stopped. */
  readonly url: string;
  readonly pid: number | null;
  readonly state: NodeState;
  /** Whether the node was removed from the cluster and therefore shuts itself down. */
  readonly removed: boolean;
  readonly dataDir: string;
  /** The directory of the node's Raft log. */
  readonly log: string;
  /** The file that captures the node's process output. */
  readonly output: string;
}

/** The output of `raft cluster status --json`. */
export interface LocalClusterStatus {
  readonly dir: string;
  readonly nodes: readonly ClusterNodeRow[];
}

/** Reads the process state of `nodes`, and whether the stopped ones were removed. */
export async function readLocalClusterStatus(
  cluster: Cluster,
  nodes: readonly ClusterNode[],
): Promise<LocalClusterStatus> {
  const rows = await Promise.all(nodes.map((node) => readNodeRow(node)));
  const stopped = nodes.filter((_, position) => rows[position]?.state === 'stopped');
  const removedIds = stopped.length === 0 ? [] : await findRemovedNodeIds(stopped, cluster);
  return { dir: cluster.dir, nodes: rows.map((row) => ({ ...row, removed: removedIds.includes(row.id) })) };
}

/** Returns a notice that the named nodes were removed, and the commands that undo or complete the removal. */
export function renderRemovedNodes(names: readonly string[], dir: string): readonly string[] {
  if (names.length === 0) return [];
  const pronoun = names.length === 1 ? 'it' : 'them';
  const args = [...names, { dir: omitDefaultDir(dir) }];
  return [
    `${names.join(', ')} ${names.length === 1 ? 'was' : 'were'} removed from the cluster.`,
    `To add ${pronoun} again: ${suggest('config add', args)}`,
    `To remove ${pronoun} from the cluster directory too: ${suggest('cluster remove', args)}`,
  ];
}

async function readNodeRow(node: ClusterNode): Promise<Omit<ClusterNodeRow, 'removed'>> {
  const nodeProcess = await findNodeProcess(node);
  const { id, name, dataDir, outputPath } = node;
  const { pid, url } =
    nodeProcess.state === 'stopped' ? { pid: null, url: node.url } : { ...nodeProcess.identity, url: nodeProcess.url };
  return { id, name, url, pid, state: nodeProcess.state, dataDir, log: join(dataDir, 'log'), output: outputPath };
}

/** Returns the stopped nodes' ids that are not in the leader's configuration or, without a leader, in the logs. */
async function findRemovedNodeIds(stopped: readonly ClusterNode[], cluster: Cluster): Promise<readonly string[]> {
  const processes = await Promise.all(cluster.nodes.map((node) => findNodeProcess(node)));
  const urls = processes.flatMap((nodeProcess) => (nodeProcess.state === 'running' ? nodeProcess.url : []));
  const statuses = (await fetchNodeStatuses(urls, cluster)).filter((status) => status !== undefined);
  const leader = findLeaderWithQuorum(statuses);
  const newest = leader ?? findNewestConfigStatus(statuses);
  const unlistedIds = stopped.filter((node) => newest === undefined || isRemovedNode(node, newest)).map(({ id }) => id);
  // Reading the logs is slow, so an election alone must not cause it.
  if (leader !== undefined || unlistedIds.length === 0) return unlistedIds;
  return (await readRemovedNodeIds(cluster)).filter((id) => unlistedIds.includes(id));
}

/** A node that has never had data (is not `established`) is still being added, and was not removed. */
export function isRemovedNode({ id, established }: ClusterNode, leader: NodeStatus): boolean {
  return established && !leader.members.some((member) => member.id === id);
}
