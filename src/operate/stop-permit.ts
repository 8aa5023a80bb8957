// Decides whether a node can be stopped without losing quorum, and returns a permit if so. A permit can include a
// reservation: a lock in the cluster that keeps concurrent scripts from stopping too many nodes together.

import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { fetchClusterView, requireKnownNode, requireLeader, toClientOptions } from '../client/admin/cluster-view.ts';
import type { RaftClient } from '../client/client-types.ts';
import { isTransientClusterError } from '../client/coordination/kv-connection.ts';
import { createLightClient } from '../client/http-client.ts';
import { RaftError, toRaftError } from '../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../lib/limits.ts';
import { suggest } from '../lib/text/suggestion.ts';
import { escapeLineBreaks } from '../lib/text/terminal-escape.ts';
import { nodeId } from '../raft/model/brands.ts';
import type { LockHolder } from '../raft/model/lock.ts';
import { parseReservationName, RESERVATION_PREFIX } from '../raft/model/lock.ts';
import { isUserMachine } from '../raft/model/machine-name.ts';
import { findStopBlocker } from './health/stop-safety.ts';
import { observeCluster } from './monitor/watch-cluster.ts';
import type { TargetCluster } from './target-cluster.ts';

const RETRY_MS = 250;

export interface StopPermitOptions {
  /** How long the reservation lasts. If undefined, the stop is only checked, and no reservation is made. */
  readonly reserveMs?: number | undefined;
  /** Decides whether to share an existing reservation of the node, given that reservation's owner. Default: never. */
  readonly canShareWith?: (owner: string) => boolean;
  /** The start of the reservation's owner name, by which `canShareWith` of other callers can recognize it. */
  readonly ownerPrefix?: string;
  /** How long to keep retrying while the stop is denied. */
  readonly waitMs?: number | undefined;
  /** Called while waiting, whenever the reason changes. */
  readonly onWait?: (reason: string) => void;
  /** Cancels the wait. A request in flight still completes, so that the caller learns of its reservation. */
  readonly signal?: AbortSignal;
}

export interface StopPermit {
  readonly id: string;
  readonly name: string;
  /** The log index of the reservation, which is also the id of its lease; null if no reservation was made. */
  readonly index: number | null;
}

interface StopContext extends Omit<StopPermit, 'index'> {
  readonly targetCluster: TargetCluster;
  readonly client: RaftClient;
  /** False for a user's machine: reservations are locks of the key-value store. */
  readonly canReserve: boolean;
}

/** Returns a permit if the cluster keeps its majority without the node. Throws `quorum-at-risk` or `usage`. */
export async function requestStopPermit(
  targetCluster: TargetCluster,
  nodeNameOrId: string,
  options: StopPermitOptions = {},
): Promise<StopPermit> {
  const { waitMs = 0, ownerPrefix = '', signal, onWait } = options;
  const startedAtMs = performance.now();
  // A unique owner name makes retries idempotent: a repeated request gets the reservation of the first one.
  const owner = `${ownerPrefix}${hostname()}:${process.pid}:${randomBytes(2).toString('hex')}`;
  let lastReason: string | undefined;
  for (;;) {
    try {
      return await runWithStopContext(targetCluster, nodeNameOrId, (context) =>
        checkAndReserve(context, owner, options),
      );
    } catch (error) {
      const { code, message } = toRaftError(error);
      const isDenied = code === 'quorum-at-risk';
      // Retry after an outage, such as an election, even if the caller does not want to wait for a denied stop.
      const retryLimitMs = isDenied ? waitMs : Math.max(waitMs, 2 * CLIENT_TIMEOUT_MS);
      if ((!isDenied && !isTransientClusterError(error)) || performance.now() - startedAtMs >= retryLimitMs)
        throw error;
      if (message !== lastReason) onWait?.(message);
      lastReason = message;
      await delay(RETRY_MS, undefined, { signal });
    }
  }
}

/** Releases the reservations of a node. The returned `index` is null if it had none. */
export function releaseStopReservations(targetCluster: TargetCluster, nodeNameOrId: string): Promise<StopPermit> {
  return runWithStopContext(targetCluster, nodeNameOrId, async ({ client, id, name, canReserve }) => {
    if (!canReserve) return { id, name, index: null };
    const firstHolder = (await fetchReservations(client)).get(id);
    let holder = firstHolder;
    while (holder !== undefined) {
      const { index } = await client.command(JSON.stringify({ op: 'release', lease: holder.lease }));
      const nextHolder = (await fetchReservations(client)).get(id);
      // A lease id is a log index. A lease from before the `release` entry shared the reservation, so release it too.
      // A later lease belongs to a script that was waiting for its turn.
      holder = nextHolder !== undefined && nextHolder.lease < index ? nextHolder : undefined;
    }
    return { id, name, index: firstHolder?.lease ?? null };
  });
}

/** Releases this permit's reservation, but no other reservation of the same node. */
export async function releaseStopPermit(targetCluster: TargetCluster, { id, index }: StopPermit): Promise<void> {
  if (index === null) return;
  await runWithStopContext(targetCluster, id, ({ client }) =>
    client.command(JSON.stringify({ op: 'release', lease: index })),
  );
}

async function runWithStopContext<T>(
  targetCluster: TargetCluster,
  nodeNameOrId: string,
  action: (context: StopContext) => Promise<T>,
): Promise<T> {
  const clusterView = await fetchClusterView(targetCluster, CLIENT_TIMEOUT_MS);
  // `membersSource` is the status of a responding node. If there is none, `requireLeader` throws the reason.
  if (clusterView.membersSource === undefined) requireLeader(clusterView);
  const { id, name } = requireKnownNode(clusterView, nodeNameOrId);
  const canReserve = !isUserMachine(clusterView.membersSource?.machine ?? 'kv');
  using client = createLightClient(toClientOptions(clusterView), targetCluster.choice);
  return await action({ targetCluster, client, id, name: name ?? id, canReserve });
}

/**
 * Checks the stop against this process's own observation, then reserves it at the leader. The observation shows more
 * than the leader knows, such as the links between followers, but only the leader can order concurrent requests.
 */
async function checkAndReserve(
  { targetCluster, client, id, name }: StopContext,
  owner: string,
  { reserveMs: ttlMs, canShareWith }: StopPermitOptions,
): Promise<StopPermit> {
  const observation = await observeCluster(targetCluster);
  const hasLocks = (observation.leader?.stats.locks.count ?? 0) > 0;
  const reservations = hasLocks ? await fetchReservations(client) : new Map<string, LockHolder>();
  const blocker = findStopBlocker(observation, id, { reserved: [...reservations.keys()] });
  const listOtherNames = (ids: Iterable<string>) =>
    [...new Set(ids)]
      .filter((each) => each !== id)
      .map((each) => observation.nodes.find((node) => node.id === each)?.name ?? each);
  if (blocker !== undefined) throw createStopDeniedError(name, blocker, listOtherNames(reservations.keys()));
  if (ttlMs === undefined) return { id, name, index: null };
  const holder = reservations.get(id);
  const isShared = holder !== undefined && canShareWith?.(holder.owner) === true;
  // The leader may wait twice for a voter that is down, each time for up to two election timeouts.
  const timeoutMs = CLIENT_TIMEOUT_MS + 4 * (observation.leader?.stats.electionTimeoutMs ?? 0);
  const request = { id: nodeId(id), ttlMs, owner, isShared };
  const { index, ...unavailableNodes } = await client.reserveStop(request, { timeoutMs });
  if (index !== null) return { id, name, index };
  if (!isShared && unavailableNodes.reserved.includes(id))
    throw new RaftError('quorum-at-risk', `${escapeLineBreaks(name)} is already reserved for a stop.`, {
      suggestions: suggestRelease([name]),
    });
  throw createStopDeniedError(
    name,
    findStopBlocker(observation, id, unavailableNodes) ?? 'A membership change is in progress.',
    listOtherNames(unavailableNodes.reserved),
  );
}

/** Returns the current stop reservations by node id. */
async function fetchReservations(client: RaftClient): Promise<ReadonlyMap<string, LockHolder>> {
  const locks = await client.locks(RESERVATION_PREFIX);
  return new Map(
    locks.flatMap(({ name, holders }) => holders.map((holder) => [parseReservationName(name)?.id ?? '', holder])),
  );
}

function createStopDeniedError(name: string, reason: string, reservedNames: readonly string[]): RaftError {
  return new RaftError('quorum-at-risk', escapeLineBreaks(`Do not stop ${name}. ${reason}`), {
    suggestions: [suggest('status', [], 'shows the state of each node'), ...suggestRelease(reservedNames)],
  });
}

function suggestRelease(names: readonly string[]): readonly string[] {
  if (names.length === 0) return [];
  return [
    suggest('lock', [{ list: true }, RESERVATION_PREFIX], 'shows who has reserved a stop'),
    ...names.map((name) => suggest('node may-stop', [name, { release: true }], 'if that is no longer needed')),
  ];
}
