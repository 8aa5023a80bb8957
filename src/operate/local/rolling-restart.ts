import { fetchClusterView, requireLeader } from '../../client/admin/cluster-view.ts';
import { fetchNodeStatuses } from '../../client/ask-statuses.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import { toFoundCluster } from '../found-cluster.ts';
import { releaseStopPermit, requestStopPermit, type StopOptions, type StopPermit } from '../may-stop.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { startStopped } from './node-actions.ts';
import { stopNodes } from './stop-nodes.ts';
import { until } from './until.ts';

/** A majority of two is two, so that none may stop. */
const VOTERS_MIN = 3;

/** If this command dies, its reservation ends after this time, in milliseconds. */
const RESERVE_MS = 120_000;

const OWNER_PREFIX = 'restart:';

/**
 * Restarts members with this program, and yields each when it has caught up. Those that do not answer come first, and the
 * leader last. Errors: `quorum-at-risk` if one may not stop within `waitMs`, `unreachable` if one does not catch up.
 * After `signal`, it stops no further node, but starts the one that it has stopped.
 */
export async function* restartInTurn(
  cluster: Cluster,
  nodes: readonly ClusterNode[],
  waitMs: number,
  signal: AbortSignal,
): AsyncGenerator<ClusterNode, void> {
  const view = await fetchClusterView(toFoundCluster(cluster), CLIENT_TIMEOUT_MS);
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
  const rank = (id: string) =>
    Number(view.answers.some(({ status }) => status?.id === id)) + Number(id === leaderId);
  const turns = members.toSorted((a, b) => rank(a.id) - rank(b.id));
  for (const node of turns.flatMap((member) => nodes.filter(({ id }) => id === member.id))) {
    signal.throwIfAborted();
    const permit = await reserve(cluster, node, { waitMs, signal });
    try {
      signal.throwIfAborted();
      await stopNodes([node]);
      await startStopped(cluster.dir, [node.name]);
      signal.throwIfAborted();
    } catch (error) {
      // If this fails too, the reservation expires.
      await releaseStopPermit(toFoundCluster(cluster), permit).catch(() => {});
      throw error;
    }
    await caughtUp(cluster, node, waitMs);
    yield node;
  }
}

function reserve(cluster: Cluster, { id }: ClusterNode, options: StopOptions): Promise<StopPermit> {
  const found = toFoundCluster(cluster);
  return requestStopPermit(found, id, {
    ...options,
    reserveMs: RESERVE_MS,
    ownerPrefix: OWNER_PREFIX,
    // Of two restarts, one would stop the process that the other is starting.
    sharesWith: (owner) => !owner.startsWith(OWNER_PREFIX),
  }).catch((error: unknown) => {
    // During an upgrade, or with another state machine.
    if (toRaftError(error).code === 'unsupported') return requestStopPermit(found, id, options);
    throw error;
  });
}

async function caughtUp(cluster: Cluster, { name, url }: ClusterNode, waitMs: number): Promise<void> {
  let wanted: number | undefined;
  const check = async () => {
    wanted ??= (await fetchClusterView(toFoundCluster(cluster), 0)).leader?.commitIndex;
    const [status] = await fetchNodeStatuses([url], cluster);
    return wanted !== undefined && status?.leaderId != null && status.lastApplied >= wanted
      ? status
      : undefined;
  };
  if ((await until(check, waitMs)) !== undefined) return;
  throw new RaftError(
    'unreachable',
    `${name} has not caught up within ${waitMs / 1_000} s. No further node was restarted.`,
    {
      suggestions: ['raft status', `raft cluster logs ${quoteShellArg(name)}`],
    },
  );
}
