import { fetchClusterView, requireLeader } from '../../client/admin/cluster-view.ts';
import { fetchNodeStatuses } from '../../client/fetch-statuses.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { requireTlsServerSupport } from '../../net/tls/server-support.ts';
import { isReleaseTooOld, PEER_VERSION_MIN } from '../../raft/model/peer-release.ts';
import { releaseStopPermit, requestStopPermit, type StopPermit, type StopPermitOptions } from '../stop-permit.ts';
import { toTargetCluster } from '../target-cluster.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { isTlsNode } from './cluster-tls.ts';
import { startStoppedNodes } from './node-actions.ts';
import { pollUntil } from './poll-until.ts';
import { computeLeaderWaitMs } from './readiness.ts';
import { stopNodes } from './stop-nodes.ts';

/** With fewer voters, stopping any one of them loses the quorum. */
const VOTERS_MIN = 3;

/** Lifetime of a reservation (the exclusive permission to stop a node), so that it expires if this command dies. */
const RESERVATION_TTL_MS = 120_000;

/** Prefix of the owner name of each reservation that a rolling restart holds. */
const OWNER_PREFIX = 'restart:';

/**
 * Restarts members one at a time with this program's version, and yields each once it has caught up. After `signal`
 * aborts, no further node is stopped, but one that is already stopped is started again.
 *
 * Throws `quorum-at-risk` if a member cannot be stopped safely within `timeoutMs`, `unreachable` if one does not
 * catch up, and `unsupported` if one runs a release that is too old.
 */
export async function* runRollingRestart(
  cluster: Cluster,
  nodes: readonly ClusterNode[],
  timeoutMs: number,
  signal: AbortSignal,
): AsyncGenerator<ClusterNode, void> {
  if (nodes.some(isTlsNode)) requireTlsServerSupport();
  const clusterView = await fetchClusterView(toTargetCluster(cluster), computeLeaderWaitMs(cluster));
  const old = clusterView.answers.find(({ status }) => status && isReleaseTooOld(status))?.status;
  if (old)
    throw new RaftError('unsupported', `${old.name} runs ${old.version}, which is too old for a rolling upgrade.`, {
      suggestions: [
        `Upgrade to ${PEER_VERSION_MIN} first. Or stop all nodes, and keep a copy of ${cluster.dir} as a way back:`,
        suggest('cluster down', [], 'then copy the directory'),
        suggest('cluster up', [{ detach: true }]),
      ],
    });
  const { id: leaderId, members } = requireLeader(clusterView);
  // `part` is a member's voting rights.
  const voters = members.filter(({ part }) => part !== 'learner');
  if (voters.length < VOTERS_MIN && nodes.some(({ id }) => voters.some((voter) => voter.id === id)))
    throw new RaftError('quorum-at-risk', `With fewer than ${VOTERS_MIN} voters, a restart interrupts writes.`, {
      suggestions: [`${suggest('cluster stop')} && ${suggest('cluster start', [], 'if that is acceptable')}`],
    });
  // Unresponsive members go first (0), then responsive followers (1), and the leader last (2).
  const getRestartRank = (id: string) =>
    Number(clusterView.answers.some(({ status }) => status?.id === id)) + Number(id === leaderId);
  const restartOrder = members.toSorted((a, b) => getRestartRank(a.id) - getRestartRank(b.id));
  for (const node of restartOrder.flatMap((member) => nodes.filter(({ id }) => id === member.id))) {
    signal.throwIfAborted();
    const permit = await acquireStopPermit(cluster, node, { waitMs: timeoutMs, signal });
    try {
      signal.throwIfAborted();
      await stopNodes([node], { command: 'raft cluster restart' });
      await startStoppedNodes(cluster.dir, [node.name]);
      signal.throwIfAborted();
    } catch (error) {
      // If releasing the permit fails too, the reservation expires on its own.
      await releaseStopPermit(toTargetCluster(cluster), permit).catch(() => {});
      throw error;
    }
    // The leader releases the reservation by itself when the node has caught up.
    await waitForCatchUp(cluster, node, timeoutMs);
    yield node;
  }
}

function acquireStopPermit(cluster: Cluster, { id }: ClusterNode, options: StopPermitOptions): Promise<StopPermit> {
  const targetCluster = toTargetCluster(cluster);
  return requestStopPermit(targetCluster, id, {
    ...options,
    reserveMs: RESERVATION_TTL_MS,
    ownerPrefix: OWNER_PREFIX,
    // Never share a reservation with another rolling restart, which could stop the node while this one starts it.
    canShareWith: (owner) => !owner.startsWith(OWNER_PREFIX),
  }).catch((error: unknown) => {
    // Retry without a reservation, which is unsupported during an upgrade and with state machines other than `kv`.
    if (toRaftError(error).code === 'unsupported') return requestStopPermit(targetCluster, id, options);
    throw error;
  });
}

/** Waits until a restarted node knows a leader, and has applied the entries that were committed when the wait began. */
async function waitForCatchUp(cluster: Cluster, { name, url }: ClusterNode, timeoutMs: number): Promise<void> {
  let targetIndex: number | undefined;
  const check = async () => {
    targetIndex ??= (await fetchClusterView(toTargetCluster(cluster), /* waitMs */ 0)).leader?.commitIndex;
    const [status] = await fetchNodeStatuses([url], cluster);
    return (targetIndex !== undefined && status?.leaderId != null && status.lastApplied >= targetIndex) || undefined;
  };
  if (await pollUntil(check, timeoutMs)) return;
  throw new RaftError(
    'unreachable',
    `${name} did not catch up within ${timeoutMs / 1_000} s. The remaining nodes were not restarted.`,
    { suggestions: [suggest('status'), suggest('cluster logs', [name])] },
  );
}
