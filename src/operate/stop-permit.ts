// Decides whether a node can be stopped without losing quorum. A stop can be reserved through a lock in the cluster,
// so that concurrent scripts do not stop too many nodes together.

import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import {
  fetchClusterView,
  requireKnownNode,
  requireLeader,
  toClientOptions,
} from '../client/admin/cluster-view.ts';
import { createClient } from '../client/client.ts';
import type { RaftClient } from '../client/client-types.ts';
import { isOutage } from '../client/coordination/store.ts';
import { RaftError, toRaftError } from '../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../lib/limits.ts';
import { quoteShellArg } from '../lib/text/quote.ts';
import { nodeId } from '../raft/model/brands.ts';
import type { LockHolder } from '../raft/model/lock.ts';
import { parseReservationName, RESERVATION_PREFIX } from '../raft/model/lock.ts';
import type { FoundCluster } from './found-cluster.ts';
import { findStopBlocker } from './health/stop-safety.ts';
import { observeCluster } from './monitor/watch-cluster.ts';

const RETRY_MS = 250;

export interface StopOptions {
  /** Reserves the stop for this long, in milliseconds. */
  readonly reserveMs?: number | undefined;
  /** Whether to share an existing reservation of the same node that `owner` holds. Default: never. */
  readonly sharesWith?: (owner: string) => boolean;
  /** A prefix for the owner name of the reservation. */
  readonly ownerPrefix?: string;
  /** How long to keep retrying while the stop is denied, in milliseconds. */
  readonly waitMs?: number | undefined;
  /** Called while waiting, whenever the reason changes. */
  readonly onWait?: (reason: string) => void;
  /** Cancels the wait. A request in flight still completes, so that the caller learns of its reservation. */
  readonly signal?: AbortSignal;
}

export interface StopPermit {
  readonly id: string;
  readonly name: string;
  /** The log index of the reservation; null if none was made. */
  readonly index: number | null;
}

interface StopRequest extends Omit<StopPermit, 'index'> {
  readonly found: FoundCluster;
  readonly client: RaftClient;
}

/**
 * Resolves with a permit if the cluster keeps its majority without `node`. Errors: `quorum-at-risk` with the reason,
 * `usage`.
 */
export async function requestStopPermit(
  found: FoundCluster,
  node: string,
  options: StopOptions = {},
): Promise<StopPermit> {
  const { waitMs = 0, ownerPrefix = '', signal, onWait } = options;
  const startedMs = performance.now();
  // A unique owner name makes retries idempotent: a repeated request gets the reservation of the first one.
  const owner = `${ownerPrefix}${hostname()}:${process.pid}:${randomBytes(2).toString('hex')}`;
  let reason: string | undefined;
  for (;;) {
    try {
      return await runStopRequest(found, node, (request) => checkAndReserve(request, owner, options));
    } catch (error) {
      const { code, message } = toRaftError(error);
      const isDenied = code === 'quorum-at-risk';
      const retryLimitMs = isDenied ? waitMs : Math.max(waitMs, 2 * CLIENT_TIMEOUT_MS);
      if ((!isDenied && !isOutage(error)) || performance.now() - startedMs >= retryLimitMs) throw error;
      if (message !== reason) onWait?.(message);
      reason = message;
      await delay(RETRY_MS, undefined, { signal });
    }
  }
}

/** Releases the reservations of a node. The returned `index` is null if it had none. */
export function releaseStopReservations(found: FoundCluster, node: string): Promise<StopPermit> {
  return runStopRequest(found, node, async ({ client, id, name }) => {
    const first = (await fetchReservations(client)).get(id);
    let current = first;
    while (current !== undefined) {
      const { index } = await client.command(JSON.stringify({ op: 'release', lease: current.lease }));
      const next = (await fetchReservations(client)).get(id);
      // Also release an older, shared reservation that has become the holder. A newer one belongs to a script that
      // was waiting for this release.
      current = next !== undefined && next.lease < index ? next : undefined;
    }
    return { id, name, index: first?.lease ?? null };
  });
}

/** Releases only the reservation of this permit. */
export async function releaseStopPermit(found: FoundCluster, { id, index }: StopPermit): Promise<void> {
  if (index === null) return;
  await runStopRequest(found, id, ({ client }) =>
    client.command(JSON.stringify({ op: 'release', lease: index })),
  );
}

async function runStopRequest<T>(
  found: FoundCluster,
  node: string,
  action: (request: StopRequest) => Promise<T>,
): Promise<T> {
  const view = await fetchClusterView(found, CLIENT_TIMEOUT_MS);
  if (view.source === undefined) requireLeader(view);
  const { id, name } = requireKnownNode(view, node);
  const client = createClient(toClientOptions(view));
  try {
    return await action({ found, client, id, name: name ?? id });
  } finally {
    client.close();
  }
}

/**
 * Checks locally first, then reserves at the leader. This process sees more than the leader, such as the links
 * between followers, but only the leader can order concurrent requests.
 */
async function checkAndReserve(
  { found, client, id, name }: StopRequest,
  owner: string,
  { reserveMs: ttlMs, sharesWith }: StopOptions,
): Promise<StopPermit> {
  const observation = await observeCluster(found);
  const hasLocks = (observation.leader?.stats.locks?.count ?? 0) > 0;
  const reserved = hasLocks ? await fetchReservations(client) : new Map<string, LockHolder>();
  const reason = findStopBlocker(observation, id, { reserved: [...reserved.keys()] });
  const listOtherNames = (ids: Iterable<string>) =>
    [...new Set(ids)]
      .filter((each) => each !== id)
      .map((each) => observation.nodes.find((node) => node.id === each)?.name ?? each);
  if (reason !== undefined) throw createStopDeniedError(name, reason, listOtherNames(reserved.keys()));
  if (ttlMs === undefined) return { id, name, index: null };
  const holder = reserved.get(id);
  const isShared = holder !== undefined && sharesWith?.(holder.owner) === true;
  const { index, ...absences } = await client.reserveStop({ id: nodeId(id), ttlMs, owner, isShared });
  if (index !== null) return { id, name, index };
  if (!isShared && absences.reserved.includes(id))
    throw new RaftError('quorum-at-risk', `The stop of ${name} is already reserved.`, {
      suggestions: suggestRelease([name]),
    });
  throw createStopDeniedError(
    name,
    findStopBlocker(observation, id, absences) ?? 'The members are changing.',
    listOtherNames(absences.reserved),
  );
}

/** Fetches the current stop reservations, by node id. */
async function fetchReservations(client: RaftClient): Promise<ReadonlyMap<string, LockHolder>> {
  const locks = await client.locks(RESERVATION_PREFIX);
  return new Map(
    locks.flatMap(({ name, holders }) =>
      holders.map((holder) => [parseReservationName(name)?.id ?? '', holder]),
    ),
  );
}

function createStopDeniedError(name: string, reason: string, reserved: readonly string[]): RaftError {
  return new RaftError('quorum-at-risk', `Do not stop ${name}. ${reason}`, {
    suggestions: ['raft status   # shows the state of each node', ...suggestRelease(reserved)],
  });
}

function suggestRelease(names: readonly string[]): readonly string[] {
  if (names.length === 0) return [];
  return [
    `raft lock --list ${RESERVATION_PREFIX}   # shows who has reserved a stop`,
    ...names.map(
      (name) => `raft node may-stop ${quoteShellArg(name)} --release   # if that is no longer needed`,
    ),
  ];
}
