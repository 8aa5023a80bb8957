// Computes how many more voters can fail before writes stop, taking broken links and unhealthy nodes into account.

import { getVoterSets } from '../../client/protocol/leadership.ts';
import type { MemberStatus } from '../../client/protocol/schema.ts';
import { getQuorumSize } from '../../raft/model/configuration.ts';
import { isAcceptedBy } from './links.ts';
import type { Observation, ObservedNode } from './observation.ts';
import { hasProbeFailure } from './observation.ts';
import { isStalling } from './process-load.ts';
import { listRestartingNodes } from './rules/restart-rules.ts';
import { STUCK_WRITE_MS } from './slow-writes.ts';
import { canVote } from './voter-groups.ts';
import { canAcknowledgeWrites } from './write-quorum.ts';

/** A voter that could become leader. `supporterIds`: itself and the voters that accept its messages. */
export interface PotentialLeader {
  readonly id: string;
  readonly supporterIds: ReadonlySet<string>;
}

/**
 * The search tries at most this many sets of failed nodes, which covers all subsets of nine voters. With more voters
 * and many broken links, the computed tolerance may be too low, but never too high.
 */
const FAILURE_SETS_MAX = 2 ** 9;

/** Returns how many more voters can fail, in the worst case, without stopping writes. */
export function countToleratedFailures(observation: Observation): number {
  const members = observation.leader?.status.members ?? [];
  return computeFaultTolerance(listPotentialLeaders(observation), getVoterSets(members));
}

/** Whether some node could lead if the nodes in `failedIds` failed. */
export function canSurviveWithout(observation: Observation, failedIds: ReadonlySet<string>): boolean {
  const voterSets = getVoterSets(observation.leader?.status.members ?? []);
  return listPotentialLeaders(observation).some((candidate) => countSpareVotes(candidate, failedIds, voterSets) >= 0);
}

/**
 * Lists the voters that could lead. Only healthy voters that follow the leader qualify, because only they have all
 * committed entries. A running voter that is cut off from the leader cannot lead, but still counts as a supporter.
 */
export function listPotentialLeaders(observation: Observation): readonly PotentialLeader[] {
  const { leader, nodes } = observation;
  if (leader === null) return [];
  // A node in a restart loop may be down when it is needed.
  const restartingIds = listRestartingNodes(observation).map(({ node }) => node.id);
  const leaderNode = nodes.find(({ report }) => report === leader);
  const voters = leader.status.members
    .filter(({ id, part }) => part !== 'learner' && !restartingIds.includes(id))
    .map((member) => {
      const node = nodes.find(({ id }) => id === member.id);
      const isHealthyFollower =
        canAcknowledgeWrites(member, node, leader) && (node === undefined || isReadyForFailover(node));
      return { id: member.id, node, isHealthyFollower };
    })
    // Without a configuration, a new member cannot campaign, and has the log to copy before it can store a write.
    .filter(({ node }) => !node?.awaitsConfiguration);
  const canRequestVote = (from: ObservedNode | undefined, to: ObservedNode | undefined): boolean | undefined =>
    from && to && isAcceptedBy(from, to);
  const ableToVote = voters.filter(
    ({ node, isHealthyFollower }) =>
      isHealthyFollower || (node !== undefined && canVote(node) && canRequestVote(leaderNode, node) === false),
  );
  return ableToVote
    .filter(({ isHealthyFollower }) => isHealthyFollower)
    .map(({ id, node }) => {
      const supporters = ableToVote.filter((other) => canRequestVote(node, other.node) ?? other.isHealthyFollower);
      return { id, supporterIds: new Set(supporters.map((other) => other.id)) };
    });
}

/** Whether a node would respond promptly in a failover. With a rejected certificate, it cannot get new connections. */
function isReadyForFailover(node: ObservedNode): boolean {
  if (node.report === null) return !hasProbeFailure(node, 'forbidden');
  const { writingForMs, electionTimeoutMs } = node.report.stats;
  return !isStalling(node) && writingForMs < Math.max(STUCK_WRITE_MS, electionTimeoutMs);
}

/**
 * Returns how many voters can fail, in the worst case, while some candidate keeps a majority in every voter set.
 * There are two sets during joint consensus (§6).
 */
export function computeFaultTolerance(
  candidates: readonly PotentialLeader[],
  voterSets: readonly (readonly MemberStatus[])[],
): number {
  const spareVoteCounts = candidates.map((candidate) => countSpareVotes(candidate, new Set(), voterSets));
  for (let failureCount = 1; ; failureCount++) {
    // A candidate with at least `failureCount` spare votes loses its majority only if it fails itself. If there are
    // more such candidates than failures, one of them survives, so skip the search.
    const resilientCount = spareVoteCounts.filter((spareVotes) => spareVotes >= failureCount).length;
    if (resilientCount <= failureCount && canFailuresPreventElection(candidates, voterSets, failureCount))
      return failureCount - 1;
  }
}

/** Whether some set of `failureCount` failed voters leaves no candidate with a majority. */
function canFailuresPreventElection(
  candidates: readonly PotentialLeader[],
  voterSets: readonly (readonly MemberStatus[])[],
  failureCount: number,
): boolean {
  const triedSets = new Set<string>();
  const canPreventElection = (failedIds: ReadonlySet<string>): boolean => {
    const key = [...failedIds].sort().join();
    if (triedSets.has(key)) return false;
    triedSets.add(key);
    if (triedSets.size > FAILURE_SETS_MAX) return true;
    const failuresLeft = failureCount - failedIds.size;
    const viableCandidates = candidates
      .map((candidate) => ({ candidate, spareVotes: countSpareVotes(candidate, failedIds, voterSets) }))
      .filter(({ spareVotes }) => spareVotes >= 0)
      .sort((a, b) => a.spareVotes - b.spareVotes);
    const [weakest] = viableCandidates;
    if (weakest === undefined) return true;
    // These candidates keep a majority whichever other voters fail, so they must all fail themselves.
    const resilientIds = viableCandidates
      .filter(({ spareVotes }) => spareVotes >= failuresLeft)
      .map(({ candidate }) => candidate.id);
    if (resilientIds.length > failuresLeft) return false;
    if (resilientIds.length > 0) return canPreventElection(new Set([...failedIds, ...resilientIds]));
    // The weakest candidate must lose a supporter, so try each of them as the next failure.
    return [...weakest.candidate.supporterIds].some(
      (id) => !failedIds.has(id) && canPreventElection(new Set([...failedIds, id])),
    );
  };
  return canPreventElection(new Set());
}

/** Returns how many more supporters a candidate can lose and keep a majority. Negative if it cannot lead. */
function countSpareVotes(
  { id, supporterIds }: PotentialLeader,
  failedIds: ReadonlySet<string>,
  voterSets: readonly (readonly MemberStatus[])[],
): number {
  if (failedIds.has(id)) return -1;
  const spareVotesPerSet = voterSets.map((voters) => {
    const remainingVoters = voters.filter((voter) => supporterIds.has(voter.id) && !failedIds.has(voter.id));
    return remainingVoters.length - getQuorumSize(voters.length);
  });
  return Math.min(...spareVotesPerSet);
}
