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
import { quoteShellArg } from '../lib/text/shell-word.ts';
import { nodeId } from '../raft/model/brands.ts';
import type { LockHolder } from '../raft/model/lock.ts';
import { parseReservationName, RESERVATION_PREFIX } from '../raft/model/reservation.ts';
import type { FoundCluster } from './found-cluster.ts';
import { whyNotStop } from './health/may-stop.ts';
import { observeCluster } from './monitor/watch-cluster.ts';

const RETRY_MS = 250;

export interface StopOptions {
  /** Reserves the stop for this long, in milliseconds. */
  readonly reserveMs?: number | undefined;
  /** Whether to go ahead if this owner has already reserved the same node. Default: no. */
  readonly sharesWith?: (owner: string) => boolean;
  /** Begins the name of the owner. */
  readonly ownerPrefix?: string;
  /** How long to ask again while the answer is no. */
  readonly waitMs?: number | undefined;
  /** Called while waiting, whenever the reason changes. */
  readonly onWait?: (reason: string) => void;
  /** Ends the waiting. A request in progress is finished, so that the caller learns of its reservation. */
  readonly signal?: AbortSignal;
}

export interface StopPermit {
  readonly id: string;
  readonly name: string;
  /** The entry of the reservation; null without one. */
  readonly index: number | null;
}

interface StopRequest extends Omit<StopPermit, 'index'> {
  readonly found: FoundCluster;
  readonly client: RaftClient;
}

/** Resolves if the cluster keeps its majority without a node. Errors: `quorum-at-risk` with the reason, `usage`. */
export async function mayStop(
  found: FoundCluster,
  node: string,
  options: StopOptions = {},
): Promise<StopPermit> {
  const { waitMs = 0, ownerPrefix = '', signal, onWait } = options;
  const beganMs = performance.now();
  // With this name, a request that is sent again gets the reservation of the first one.
  const owner = `${ownerPrefix}${hostname()}:${process.pid}:${randomBytes(2).toString('hex')}`;
  let reason: string | undefined;
  for (;;) {
    try {
      return await withRequest(found, node, (request) => ask(request, owner, options));
    } catch (error) {
      const { code, message } = toRaftError(error);
      const isNo = code === 'quorum-at-risk';
      const patienceMs = isNo ? waitMs : Math.max(waitMs, 2 * CLIENT_TIMEOUT_MS);
      if ((!isNo && !isOutage(error)) || performance.now() - beganMs >= patienceMs) throw error;
      if (message !== reason) onWait?.(message);
      reason = message;
      await delay(RETRY_MS, undefined, { signal });
    }
  }
}

/** Ends the reservations of a node. `index` is null if it had none. */
export function releaseStop(found: FoundCluster, node: string): Promise<StopPermit> {
  return withRequest(found, node, async ({ client, id, name }) => {
    const first = (await reservations(client)).get(id);
    let own = first;
    while (own !== undefined) {
      const { index } = await client.command(JSON.stringify({ op: 'release', lease: own.lease }));
      const next = (await reservations(client)).get(id);
      // A shared one has moved up. A later one belongs to a script that has waited for this release.
      own = next !== undefined && next.lease < index ? next : undefined;
    }
    return { id, name, index: first?.lease ?? null };
  });
}

/** Ends only the reservation of this permit. */
export async function returnPermit(found: FoundCluster, { id, index }: StopPermit): Promise<void> {
  if (index === null) return;
  await withRequest(found, id, ({ client }) =>
    client.command(JSON.stringify({ op: 'release', lease: index })),
  );
}

async function withRequest<T>(
  found: FoundCluster,
  node: string,
  use: (request: StopRequest) => Promise<T>,
): Promise<T> {
  const view = await fetchClusterView(found, CLIENT_TIMEOUT_MS);
  if (view.source === undefined) requireLeader(view);
  const { id, name } = requireKnownNode(view, node);
  const client = createClient(toClientOptions(view));
  try {
    return await use({ found, client, id, name: name ?? id });
  } finally {
    client.close();
  }
}

/** This command sees more than the leader, such as the links between followers. But only the leader knows who asked first. */
async function ask(
  { found, client, id, name }: StopRequest,
  owner: string,
  { reserveMs: ttlMs, sharesWith }: StopOptions,
): Promise<StopPermit> {
  const observation = await observeCluster(found);
  const hasLocks = (observation.leader?.stats.locks?.count ?? 0) > 0;
  const reserved = hasLocks ? await reservations(client) : new Map<string, LockHolder>();
  const why = whyNotStop(observation, id, { reserved: [...reserved.keys()] });
  const others = (ids: Iterable<string>) =>
    [...new Set(ids)]
      .filter((each) => each !== id)
      .map((each) => observation.nodes.find((node) => node.id === each)?.name ?? each);
  if (why !== undefined) throw mustNotStop(name, why, others(reserved.keys()));
  if (ttlMs === undefined) return { id, name, index: null };
  const holder = reserved.get(id);
  const isShared = holder !== undefined && sharesWith?.(holder.owner) === true;
  const { index, ...absences } = await client.reserveStop({ id: nodeId(id), ttlMs, owner, isShared });
  if (index !== null) return { id, name, index };
  if (!isShared && absences.reserved.includes(id))
    throw new RaftError('quorum-at-risk', `The stop of ${name} is already reserved.`, {
      suggestions: releaseHints([name]),
    });
  throw mustNotStop(
    name,
    whyNotStop(observation, id, absences) ?? 'The members are changing.',
    others(absences.reserved),
  );
}

/** By the ids of their nodes. */
async function reservations(client: RaftClient): Promise<ReadonlyMap<string, LockHolder>> {
  const locks = await client.locks(RESERVATION_PREFIX);
  return new Map(
    locks.flatMap(({ name, holders }) =>
      holders.map((holder) => [parseReservationName(name)?.id ?? '', holder]),
    ),
  );
}

function mustNotStop(name: string, why: string, reserved: readonly string[]): RaftError {
  return new RaftError('quorum-at-risk', `Do not stop ${name}. ${why}`, {
    suggestions: ['raft status   # shows the state of each node', ...releaseHints(reserved)],
  });
}

function releaseHints(names: readonly string[]): readonly string[] {
  if (names.length === 0) return [];
  return [
    `raft lock --list ${RESERVATION_PREFIX}   # shows who has reserved a stop`,
    ...names.map(
      (name) => `raft node may-stop ${quoteShellArg(name)} --release   # if that is no longer needed`,
    ),
  ];
}
