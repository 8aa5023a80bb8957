import { setTimeout as delay } from 'node:timers/promises';
import { ChangeInProgressError, RaftError, toRaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { repeatUntil } from '../../lib/sys/repeat-until.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { logIndex } from '../../raft/model/brands.ts';
import { compareMemberships } from '../../raft/model/membership-changes.ts';
import type { MembershipRequest, MembershipResult } from '../../raft/service.ts';
import type { RaftClient } from '../client-types.ts';
import { createLightClient } from '../http-client.ts';
import { getCurrentMembership, type Membership } from '../protocol/membership-plan.ts';
import type { NodeStatus } from '../protocol/schema.ts';
import {
  type ClusterEndpoints,
  type ClusterView,
  fetchClusterView,
  getNodeNameOrId,
  requireLeader,
  toClientOptions,
} from './cluster-view.ts';

/** Computes the desired members from the current ones. */
export type MembershipPlanner = (view: ClusterView, leader: NodeStatus) => Promise<Membership>;

/** Prepares the nodes for a planned change, and calls `send` to pass it to the leader. */
export type ChangeSubmitter = (
  request: MembershipRequest,
  view: ClusterView,
  send: (request: MembershipRequest) => Promise<MembershipResult>,
) => Promise<MembershipResult>;

export interface ChangeMembersOptions {
  readonly targetCluster: ClusterEndpoints;
  readonly plan: MembershipPlanner;
  /** How long to wait for a leader. Default: `CLIENT_TIMEOUT_MS`, so that a lost quorum is reported soon. */
  readonly leaderWaitMs?: number | undefined;
  readonly submit?: ChangeSubmitter | undefined;
  /** Whether `plan` builds on the current members. If so, it is recomputed after a concurrent change. */
  readonly dependsOnCurrentMembers: boolean;
  /** The log index that the current configuration must have for the change to apply (compare-and-swap). */
  readonly expect?: number | undefined;
  /** Whether to make the change even if the new voters have no live majority. */
  readonly isForced: boolean;
  /** Only ask the leader whether it would accept the change. */
  readonly isDryRun?: boolean;
  readonly timeoutMs: number;
}

export interface MembershipChangeResult {
  /** The log index of the configuration that is in effect afterwards. */
  readonly index: number;
  readonly isChanged: boolean;
  readonly members: Membership;
  readonly view: ClusterView;
}

/** Runs a change and shows its progress. */
export type ProgressRunner = <T>(client: RaftClient, view: ClusterView, change: () => Promise<T>) => Promise<T>;

const CONFLICT_ATTEMPTS_MAX = 8;
const CONFLICT_RETRY_DELAY_MS = 500;

/** How long to wait to learn whether a change with an unknown outcome took effect. */
const OUTCOME_WAIT_MS = 5_000;

/** Changes the members and waits for the result. Errors: those of `RaftService.changeConfiguration` and `plan`. */
export async function changeMembers(
  options: ChangeMembersOptions,
  withProgress: ProgressRunner,
): Promise<MembershipChangeResult> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await attemptChange(options, withProgress);
    } catch (error) {
      // `answered-no` means that the configuration no longer has the expected index.
      const isConflict =
        error instanceof RaftError && (error.code === 'change-in-progress' || error.code === 'answered-no');
      const mayRetry = options.dependsOnCurrentMembers && options.expect === undefined && isConflict;
      if (!mayRetry || attempt >= CONFLICT_ATTEMPTS_MAX) throw error;
    }
    await delay(CONFLICT_RETRY_DELAY_MS);
  }
}

async function attemptChange(
  options: ChangeMembersOptions,
  withProgress: ProgressRunner,
): Promise<MembershipChangeResult> {
  const { targetCluster, plan, dependsOnCurrentMembers, expect, isForced, isDryRun = false, timeoutMs } = options;
  const view = await fetchClusterView(targetCluster, Math.min(timeoutMs, options.leaderWaitMs ?? CLIENT_TIMEOUT_MS));
  const leader = requireLeader(view);
  const members = await plan(view, leader);
  const expectedConfigIndex = expect ?? (dependsOnCurrentMembers ? leader.configuration.index : undefined);
  const isExpected = expect === undefined || expect === leader.configuration.index;
  if (isExpected && hasExactMembers(leader, members))
    return { index: leader.configuration.index, isChanged: false, members, view };
  const expectIndex = expectedConfigIndex === undefined ? null : logIndex(expectedConfigIndex);
  const request = { ...members, expectIndex, isForced, isDryRun };
  using client = createLightClient({ ...toClientOptions(view), timeoutMs }, targetCluster.choice);
  const send = (change: MembershipRequest) => {
    const run = () => sendChange(client, change, timeoutMs);
    return change.isDryRun ? run() : withProgress(client, view, run);
  };
  try {
    const { index } = await (options.submit?.(request, view, send) ?? send(request));
    return { index, isChanged: true, members, view };
  } catch (thrown) {
    const error = await addNodeNamesToError(toRaftError(thrown), view, members, targetCluster);
    const index = error.code === 'outcome-unknown' ? await findCompletedChangeIndex(targetCluster, members) : undefined;
    if (index === undefined) throw error;
    return { index, isChanged: true, members, view };
  }
}

/**
 * Sends a change again while the leader is making the same one for another caller. The leader then
 * finds nothing left to do or, if that change has failed, makes this one.
 */
async function sendChange(client: RaftClient, change: MembershipRequest, timeoutMs: number): Promise<MembershipResult> {
  const deadlineMs = performance.now() + timeoutMs;
  for (let remainingMs = timeoutMs; ; remainingMs = Math.ceil(deadlineMs - performance.now())) {
    try {
      return await client.changeConfiguration(change, { timeoutMs: Math.max(1, remainingMs) });
    } catch (error) {
      const hasTimeLeft = performance.now() + 2 * CONFLICT_RETRY_DELAY_MS < deadlineMs;
      if (!isSameChangePending(error, change) || !hasTimeLeft) throw error;
    }
    await delay(CONFLICT_RETRY_DELAY_MS);
  }
}

/** Whether the leader has refused `change` because it is making the same one. Never for a conditional change. */
export function isSameChangePending(error: unknown, change: MembershipRequest): boolean {
  if (!(error instanceof ChangeInProgressError) || change.expectIndex !== null || change.isDryRun === true)
    return false;
  return compareMemberships(error.pending, change).length === 0;
}

/**
 * Returns the names of the desired voters that the leader has not heard from within an election timeout. Omits nodes
 * that are not yet members: the leader probes those when it receives the change.
 */
export function listUnresponsiveVoters(view: ClusterView, { voters }: Membership): readonly string[] {
  const unresponsive = view.leader?.members.filter(({ isHeard }) => isHeard === false) ?? [];
  return voters
    .filter(({ id, url }) => unresponsive.some((member) => member.id === id && member.url === (url ?? null)))
    .map(({ id }) => getNodeNameOrId(view, id));
}

/** Whether at least half of the desired voters are members that the leader cannot reach. */
export function lacksLiveMajority(view: ClusterView, members: Membership): boolean {
  return 2 * listUnresponsiveVoters(view, members).length >= members.voters.length;
}

/** Rewrites a `quorum-at-risk` error to show node names, because the leader reports only ids. */
async function addNodeNamesToError(
  error: RaftError,
  viewBefore: ClusterView,
  members: Membership,
  targetCluster: ClusterEndpoints,
): Promise<RaftError> {
  if (error.code !== 'quorum-at-risk') return error;
  // The leader may have missed a node only while it checked the change.
  const view = lacksLiveMajority(viewBefore, members)
    ? viewBefore
    : await fetchClusterView(targetCluster, /* waitMs */ 0).catch(() => viewBefore);
  const unresponsive = listUnresponsiveVoters(view, members);
  // If too few voters are unresponsive to explain the error, keep the leader's message: the cause may be a voter that
  // holds a stop reservation (`raft node may-stop`).
  if (!lacksLiveMajority(view, members)) return error;
  const newVotersText = pluralize(members.voters.length, 'new voter');
  return new RaftError(
    error.code,
    `The ${newVotersText} would have no majority: the leader cannot reach ${unresponsive.join(', ')}. Nothing was changed.`,
    { suggestions: error.suggestions, cause: error },
  );
}

/**
 * After an unknown outcome, waits for a stable configuration and returns its index if it consists of `members`. A new
 * leader may have finished the change that the old one started.
 */
async function findCompletedChangeIndex(cluster: ClusterEndpoints, members: Membership): Promise<number | undefined> {
  const isStable = ({ leader }: ClusterView) => leader?.configuration.phase === 'stable';
  const { leader } = await repeatUntil(() => fetchClusterView(cluster, OUTCOME_WAIT_MS), isStable, OUTCOME_WAIT_MS);
  return leader && hasExactMembers(leader, members) ? leader.configuration.index : undefined;
}

/** Whether exactly these voters and learners are in effect, with the same addresses, and no change is in progress. */
export function hasExactMembers({ configuration, members }: NodeStatus, desired: Membership): boolean {
  return configuration.phase === 'stable' && compareMemberships(getCurrentMembership(members), desired).length === 0;
}
