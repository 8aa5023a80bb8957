import { setTimeout as delay } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { pluralize } from '../../lib/text/counted.ts';
import { logIndex } from '../../raft/model/brands.ts';
import { createClient } from '../client.ts';
import type { RaftClient } from '../client-types.ts';
import type { Membership } from '../protocol/membership-plan.ts';
import type { MemberStatus, NodeStatus } from '../protocol/schema.ts';
import {
  accessIn,
  type ClusterEndpoints,
  type ClusterView,
  nameIn,
  requireLeader,
  viewCluster,
} from './cluster-view.ts';

/** Computes the wanted members from the current ones. */
export type PlanMembers = (view: ClusterView, leader: NodeStatus) => Promise<Membership>;

export interface ChangeMembersOptions {
  readonly found: ClusterEndpoints;
  readonly plan: PlanMembers;
  /** Whether the plan depends on the current members. Then it is computed again after a concurrent change. */
  readonly isRelative: boolean;
  /** The required index of the current configuration, if any. */
  readonly expect?: number | undefined;
  readonly isForced: boolean;
  /** Only ask the leader whether it would accept the change. */
  readonly isDryRun?: boolean;
  readonly timeoutMs: number;
}

export interface MembershipChange {
  readonly index: number;
  readonly isChanged: boolean;
  readonly members: Membership;
  readonly view: ClusterView;
}

/** Runs a change and shows its progress. */
export type WithProgress = <T>(client: RaftClient, view: ClusterView, change: () => Promise<T>) => Promise<T>;

/** Attempts if others change the members at the same time. */
const TRIES_MAX = 8;
const RETRY_MS = 500;

/** How long to check whether a change with an unknown outcome was done, in milliseconds. */
const SETTLE_MS = 5_000;
const SETTLE_POLL_MS = 100;

/** Changes the members and waits for the result. Errors: those of `RaftService.changeConfiguration` and of the plan. */
export async function changeMembers(
  wanted: ChangeMembersOptions,
  withProgress: WithProgress,
): Promise<MembershipChange> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await changeOnce(wanted, withProgress);
    } catch (error) {
      const isConflict =
        error instanceof RaftError && (error.code === 'change-in-progress' || error.code === 'answered-no');
      const mayRetry = wanted.isRelative && wanted.expect === undefined && isConflict;
      if (!mayRetry || attempt >= TRIES_MAX) throw error;
    }
    await delay(RETRY_MS);
  }
}

async function changeOnce(
  wanted: ChangeMembersOptions,
  withProgress: WithProgress,
): Promise<MembershipChange> {
  const { found, plan, isRelative, expect, isForced, isDryRun = false, timeoutMs } = wanted;
  const view = await viewCluster(found, Math.min(timeoutMs, CLIENT_TIMEOUT_MS));
  const leader = requireLeader(view);
  const members = await plan(view, leader);
  const expected = expect ?? (isRelative ? leader.configuration.index : undefined);
  if (expect === undefined && hasMembers(leader, members))
    return { index: leader.configuration.index, isChanged: false, members, view };
  const expectIndex = expected === undefined ? null : logIndex(expected);
  const request = { ...members, expectIndex, isForced, isDryRun };
  const client = createClient({ ...accessIn(view), timeoutMs });
  try {
    const { index } = await withProgress(client, view, () =>
      client.changeConfiguration(request, { timeoutMs }),
    );
    return { index, isChanged: true, members, view };
  } catch (thrown) {
    const error = withNames(toRaftError(thrown), view, members);
    const index = error.code === 'outcome-unknown' ? await indexAfter(found, members) : undefined;
    if (index === undefined) throw error;
    return { index, isChanged: true, members, view };
  } finally {
    client.close();
  }
}

/**
 * The names of future voters that the leader does not hear from. New nodes are not included: the leader checks those
 * itself.
 */
export function silentVoters(view: ClusterView, { voters }: Membership): readonly string[] {
  const silent = view.leader?.members.filter(({ isHeard }) => isHeard === false) ?? [];
  return voters
    .filter(({ id, url }) => silent.some((member) => member.id === id && member.url === (url ?? null)))
    .map(({ id }) => nameIn(view, id));
}

/** The leader reports silent nodes by their ids. */
function withNames(error: RaftError, view: ClusterView, members: Membership): RaftError {
  const silent = silentVoters(view, members);
  // Otherwise the reason is a reservation, or the leader knows more.
  const isExplained = 2 * silent.length >= members.voters.length;
  if (error.code !== 'quorum-at-risk' || !isExplained) return error;
  const count = pluralize(members.voters.length, 'new voter');
  return new RaftError(
    error.code,
    `The ${count} would have no majority: the leader does not hear from ${silent.join(', ')}. Nothing was changed.`,
    { suggestions: error.suggestions, cause: error },
  );
}

/** If the leader was lost during the change, the next one may have finished it: then the index of the configuration. */
async function indexAfter(found: ClusterEndpoints, members: Membership): Promise<number | undefined> {
  const endMs = performance.now() + SETTLE_MS;
  while (performance.now() < endMs) {
    const { leader } = await viewCluster(found, SETTLE_MS);
    if (leader?.configuration.phase === 'stable')
      return hasMembers(leader, members) ? leader.configuration.index : undefined;
    await delay(SETTLE_POLL_MS);
  }
  return undefined;
}

/** Whether exactly these members are in force, each with its address and its vote, and no change is in progress. */
export function hasMembers(
  { configuration, members }: NodeStatus,
  { voters, learners }: Membership,
): boolean {
  const textOf = (part: MemberStatus['part'], id: string, url: string | null | undefined): string =>
    `${part} ${id} ${url ?? ''}`;
  const wanted = [
    ...voters.map(({ id, url }) => textOf('voter', id, url)),
    ...learners.map(({ id, url }) => textOf('learner', id, url)),
  ];
  const current = members.map(({ part, id, url }) => textOf(part, id, url));
  return configuration.phase === 'stable' && isDeepStrictEqual(wanted.sort(), current.sort());
}
