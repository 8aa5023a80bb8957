import { fetchClusterView, requireLeader } from '../../client/admin/cluster-view.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { toTargetCluster } from '../target-cluster.ts';
import { markEstablished, requireClusterFiles } from './cluster-file.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { isRemovedNode, readLocalClusterStatus } from './cluster-status.ts';
import { listNodesToStart } from './current-members.ts';
import { EarlyExitError } from './early-exit.ts';
import {
  describeExit,
  type LaunchedNode,
  type LaunchMode,
  launchNodes,
  type ProcessExit,
  stopChildren,
} from './launch.ts';
import { startStoppedNodes } from './node-actions.ts';
import {
  addAdvice,
  computeLeaderWaitMs,
  type LeaderWaitOptions,
  type ReadyCluster,
  waitForLeader,
} from './readiness.ts';
import { hasExitedAfterRemoval } from './stop-record.ts';

/** Starts the nodes that may be members, and waits for a leader. Stops the nodes again if that fails. */
export async function startCluster(
  cluster: Cluster,
  mode: LaunchMode,
  options: LeaderWaitOptions & { onReady(ready: ReadyCluster): Promise<void> },
): Promise<readonly LaunchedNode[]> {
  const children = await launchNodes(cluster, await listNodesToStart(cluster), mode);
  // The advice for a node that has failed depends on how the start of the others ends.
  const failures: RaftError[] = [];
  try {
    const ready = await waitForLeader(cluster, children, { ...options, onFailure: (error) => failures.push(error) });
    await markEstablished(cluster);
    for (const failure of failures.splice(0)) {
      // A node that joins is no member yet either, and its failure matters.
      if (failure instanceof EarlyExitError && failure.node.joins === null && isRemovedNode(failure.node, ready.leader))
        continue;
      options.onFailure(await addAdvice(cluster, failure));
    }
    await options.onReady(ready);
    // With `--detach`, a signal cancels the start. In the foreground, it is a normal shutdown.
    if (mode === 'detached') options.signal.throwIfAborted();
    return children;
  } catch (error) {
    // Stop only our own children: another command may have started other nodes of this directory.
    await stopChildren(children);
    await markEstablished(cluster);
    for (const failure of failures)
      options.onFailure(failure instanceof EarlyExitError ? new RaftError(failure.code, failure.summary) : failure);
    throw await addAdvice(cluster, error);
  }
}

/** Starts the stopped members of a running cluster, and waits for its leader. Throws `already-running` if one is paused. */
export async function completeRunningCluster(cluster: Cluster): Promise<{ leader: NodeStatus; changed: boolean }> {
  const { nodes } = await readLocalClusterStatus(cluster, cluster.nodes);
  const paused = nodes.find(({ state }) => state === 'paused');
  if (paused !== undefined)
    throw new RaftError('already-running', `${paused.name} is paused. Nothing was changed.`, {
      suggestions: [suggest('cluster resume', [paused.name])],
    });
  const changed = nodes.some(({ state, removed }) => state === 'stopped' && !removed);
  if (changed) await startStoppedNodes(cluster.dir, []);
  return {
    leader: requireLeader(await fetchClusterView(toTargetCluster(cluster), computeLeaderWaitMs(cluster))),
    changed,
  };
}

/** Says that a node has exited or was removed. An exit is not reported while the whole cluster is stopping. */
export async function explainExit(
  { dir }: Cluster,
  node: ClusterNode,
  exit: ProcessExit,
  stopSignal: AbortSignal,
): Promise<string | undefined> {
  if (exit.code === 0) {
    // The leader alone is not enough: there may be none just now, or the node may have been added again.
    const hasLoggedRemoval = await hasExitedAfterRemoval(node);
    // Only a node with data (`established`) counts as removed, and `node` may have been read before it had any.
    const establishedNode = { ...node, established: true };
    const [row] = (await readLocalClusterStatus(await requireClusterFiles(dir), [establishedNode])).nodes;
    if (hasLoggedRemoval || row?.removed) return `${node.name} was removed from the cluster, and has stopped.`;
  }
  if (stopSignal.aborted) return undefined;
  return `${node.name} ${describeExit(exit)}. Start it again: ${suggest('cluster start', [node.name])}`;
}
