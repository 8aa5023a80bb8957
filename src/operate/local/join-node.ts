import { rm } from 'node:fs/promises';
import type { ProgressRunner } from '../../client/admin/change-members.ts';
import { fetchClusterView, requireLeader } from '../../client/admin/cluster-view.ts';
import { createLightClient } from '../../client/http-client.ts';
import { NodeProbe } from '../../client/node-probe.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { toTargetCluster } from '../target-cluster.ts';
import { markEstablished } from './cluster-file.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { isRemovedNode } from './cluster-status.ts';
import { type LaunchedNode, launchNodes } from './launch.ts';
import { addToClusterFile, type NewNode, removeFromClusterFile } from './node-list.ts';
import { getRotatedOutputPath } from './output.ts';
import { computeLeaderWaitMs, waitForJoin } from './readiness.ts';
import { stopNodes } from './stop-nodes.ts';

/** `joins` is the role to wait for: voter or learner. */
interface JoinOptions extends Pick<NewNode, 'joins'> {
  readonly timeoutMs: number;
  readonly withProgress: ProgressRunner;
}

/**
 * Creates a node in a local cluster, starts it, and waits until it is a member. On failure the node is deleted,
 * unless it may still become a member. Throws `no-leader`, the errors of `addToClusterFile` and `launchNodes`, or the
 * error with which the cluster rejected the node.
 */
export async function joinNode(cluster: Cluster, options: NewNode & JoinOptions): Promise<ClusterNode> {
  const leader = requireLeader(await fetchClusterView(toTargetCluster(cluster), computeLeaderWaitMs(cluster)));
  const { name, joins } = options;
  if (cluster.nodes.some((node) => node.name === name && isRemovedNode(node, leader))) {
    throw new RaftError('usage', `${name} already exists, but was removed from the cluster.`, {
      suggestions: [`To add it again: ${suggest('config add', [name ?? 'NODE', { learner: joins === 'learner' }])}`],
    });
  }
  const { cluster: updatedCluster, node } = await addToClusterFile(cluster, options);
  try {
    await startAndJoin(updatedCluster, node, options);
    return node;
  } catch (thrown) {
    throw await rollBackJoin(updatedCluster, node, toRaftError(thrown));
  }
}

/** Starts a node of a local cluster that has no data yet, and waits until it is a member. */
export async function startAndJoin(cluster: Cluster, node: ClusterNode, options: JoinOptions): Promise<void> {
  try {
    const [child] = await launchNodes(cluster, [node], 'detached');
    if (child !== undefined) await waitForMembership(cluster, child, options);
  } finally {
    // Record in the cluster file whether the node now has data, so that an empty directory later counts as data loss.
    await markEstablished(cluster);
  }
}

async function waitForMembership(
  cluster: Cluster,
  child: LaunchedNode,
  { joins, timeoutMs, withProgress }: JoinOptions,
): Promise<void> {
  const hasJoined = async (): Promise<boolean> => {
    const { leader } = await fetchClusterView(toTargetCluster(cluster), /* waitMs */ 0);
    const memberRole = leader?.members.find(({ id }) => id === child.node.id)?.part;
    if (memberRole !== joins || leader?.configuration.phase !== 'stable') return false;
    using probe = new NodeProbe(child.credentials);
    const result = await probe.fetchReport(child.node.url, { timeoutMs: CLIENT_TIMEOUT_MS });
    return result.type === 'report' && result.report.waits === undefined;
  };
  const view = await fetchClusterView(toTargetCluster(cluster), /* waitMs */ 0);
  using client = createLightClient(toTargetCluster(cluster));
  await withProgress(client, view, () => waitForJoin(child, hasJoined, timeoutMs));
}

/** Deletes the node only if it certainly did not become a member. Returns the error to report. */
async function rollBackJoin(cluster: Cluster, node: ClusterNode, error: RaftError): Promise<RaftError> {
  const { code, message } = error;
  const { leader } = await fetchClusterView(toTargetCluster(cluster), computeLeaderWaitMs(cluster));
  const isKnownNonMember = leader?.configuration.phase === 'stable' && !leader.members.some(({ id }) => id === node.id);
  if (!isKnownNonMember || code === 'outcome-unknown') {
    const suggestions = [
      ...error.suggestions,
      suggest('cluster start', [node.name], 'tries again'),
      suggest('cluster remove', [node.name], 'removes it'),
    ];
    return new RaftError(code, message, { suggestions, cause: error });
  }
  await stopNodes([node]);
  await removeFromClusterFile(cluster, [node.id]);
  await removeNodeFiles(node);
  return new RaftError(code, `${message}\n${node.name} was deleted. The membership is unchanged.`, {
    suggestions: [suggest('config get')],
    cause: error,
  });
}

export async function removeNodeFiles({ dataDir, outputPath }: ClusterNode): Promise<void> {
  for (const path of [dataDir, outputPath, getRotatedOutputPath(outputPath)])
    await rm(path, { recursive: true, force: true });
}
