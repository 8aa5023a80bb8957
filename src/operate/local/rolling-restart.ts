import { fetchClusterView, requireLeader } from '../../client/admin/cluster-view.ts';
import { fetchNodeStatuses } from '../../client/fetch-statuses.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { releaseStopPermit, requestStopPermit, type StopOptions, type StopPermit } from '../stop-permit.ts';
import { toTargetCluster } from '../target-cluster.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { startStoppedNodes } from './node-actions.ts';
import { pollUntil } from './poll-until.ts';
import { stopNodes } from './stop-nodes.ts';

/** With fewer voters, stopping any one of them loses the quorum. */
const VOTERS_MIN = 3;

/**
 * A node is stopped only with a permit, which is backed by a reservation in the cluster that keeps others from
 * stopping nodes unsafely. If this command dies, the reservation expires after this time.
 */
const RESERVATION_TTL_MS = 120_000;

/** Marks the reservations that are held by a rolling restart. */
const OWNER_PREFIX = 'restart:';

/**
 * Restarts members one at a time with this program's version, and yields each once it has caught up. Unresponsive
 * members go first, and the leader last. After `signal` aborts, no further node is stopped, but one that is already
 * stopped is started again. Errors: `quorum-at-risk` if a member cannot be stopped safely within `waitMs`,
 * `unreachable` if one does not catch up.
 */
export async function* runRollingRestart(
  cluster: Cluster,
  nodes: readonly ClusterNode[],
  waitMs: number,
  signal: AbortSignal,
): AsyncGenerator<ClusterNode, void> {
  const view = await fetchClusterView(toTargetCluster(cluster), CLIENT_TIMEOUT_MS);
  const { id: leaderId, members } = requireLeader(view);
  const voters = members.filter(({ part }) => part !== 'learner');
  if (voters.length < VOTERS_MIN && nodes.some(({ id }) => voters.some((voter) => voter.id === id)))
    throw new RaftError(
      'quorum-at-risk',
      `With fewer than ${VOTERS_MIN} voters, a restart interrupts writes.`,
      {
        suggestions: ['raft cluster stop && raft cluster start   # if that is acceptable'],
      },
    );
  const getRestartRank = (id: string) =>
    Number(view.answers.some(({ status }) => status?.id === id)) + Number(id === leaderId);
  const restartOrder = members.toSorted((a, b) => getRestartRank(a.id) - getRestartRank(b.id));
  for (const node of restartOrder.flatMap((member) => nodes.filter(({ id }) => id === member.id))) {
    signal.throwIfAborted();
    const permit = await reserveStop(cluster, node, { waitMs, signal });
    try {
      signal.throwIfAborted();
      await stopNodes([node]);
      await startStoppedNodes(cluster.dir, [node.name]);
      signal.throwIfAborted();
    } catch (error) {
      // If returning the permit fails too, the reservation expires on its own.
      await releaseStopPermit(toTargetCluster(cluster), permit).catch(() => {});
      throw error;
    }
    await waitForCatchUp(cluster, node, waitMs);
    yield node;
  }
}

function reserveStop(cluster: Cluster, { id }: ClusterNode, options: StopOptions): Promise<StopPermit> {
  const targetCluster = toTargetCluster(cluster);
  return requestStopPermit(targetCluster, id, {
    ...options,
    reserveMs: RESERVATION_TTL_MS,
    ownerPrefix: OWNER_PREFIX,
    // Never share the node's reservation with another restart: one would stop the process that the other is starting.
    canShareWith: (owner) => !owner.startsWith(OWNER_PREFIX),
  }).catch((error: unknown) => {
    // Reservations are unsupported during an upgrade and with state machines other than the key-value store, so
    // request a permit without one.
    if (toRaftError(error).code === 'unsupported') return requestStopPermit(targetCluster, id, options);
    throw error;
  });
}

async function waitForCatchUp(cluster: Cluster, { name, url }: ClusterNode, waitMs: number): Promise<void> {
  let targetIndex: number | undefined;
  const check = async () => {
    targetIndex ??= (await fetchClusterView(toTargetCluster(cluster), 0)).leader?.commitIndex;
    const [status] = await fetchNodeStatuses([url], cluster);
    return targetIndex !== undefined && status?.leaderId != null && status.lastApplied >= targetIndex
      ? status
      : undefined;
  };
  if ((await pollUntil(check, waitMs)) !== undefined) return;
  throw new RaftError(
    'unreachable',
    `${name} has not caught up within ${waitMs / 1_000} s. No further node was restarted.`,
    {
      suggestions: ['raft status', `raft cluster logs ${quoteShellArg(name)}`],
    },
  );
}
