// Decides whether the leader has a quorum of voters that can acknowledge writes.

import { getVoterSets } from '../../client/protocol/leadership.ts';
import type { MemberStatus, NodeReport } from '../../client/protocol/schema.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { getQuorumSize } from '../../raft/model/configuration.ts';
import type { Observation, ObservedNode } from './observation.ts';
import { STUCK_WRITE_MS } from './slow-writes.ts';
import { canVote } from './voter-groups.ts';

/** A leader that is short of CPU time may take this long to read a follower's messages. */
const CONTACT_GRACE_MS = 2_000;

/**
 * Whether a voter can acknowledge a write before the client times out: it follows the leader, has disk space, and is
 * not far behind.
 */
export function canAcknowledgeWrites(
  { id, isHeard }: MemberStatus,
  node: ObservedNode | undefined,
  leader: NodeReport,
): boolean {
  const isLeaderNew = isNewlyElected(leader);
  const peer = leader.stats.peers.find((each) => each.id === id);
  const isWithinGracePeriod =
    node?.report != null && (isLeaderNew || (peer?.lastContactMs ?? CONTACT_GRACE_MS) < CONTACT_GRACE_MS);
  // `isHeard` is whether the leader has recently heard from this member.
  const isOutOfContact = isHeard === false && !isWithinGracePeriod;
  if (isOutOfContact || (node?.report != null && isRefusingWrites(node.report))) return false;
  const lagMs = peer?.lagMs ?? 0;
  if (lagMs >= CLIENT_TIMEOUT_MS || isReplicationStuck(id, leader)) return false;
  if (node?.report != null) {
    const { leaderId } = node.report.status;
    return (leaderId === leader.status.id || (isLeaderNew && leaderId === null)) && canVote(node);
  }
  // A busy node may respond to the leader but not to this command.
  return isHeard === true && node?.state !== 'stopped' && node?.state !== 'paused';
}

function isRefusingWrites({ stats: { disk, writingForMs } }: NodeReport): boolean {
  return disk.isAlmostFull || disk.failure !== undefined || writingForMs >= CLIENT_TIMEOUT_MS;
}

/**
 * Whether a member has acknowledged no entry since the election, although every leader starts by appending one; its
 * `lagMs` is then null. This happens if only short messages reach the member, over a connection that was already
 * open.
 */
export function isReplicationStuck(id: string, leader: NodeReport): boolean {
  return !isNewlyElected(leader) && leader.stats.peers.find((peer) => peer.id === id)?.lagMs === null;
}

/**
 * Time for a new leader and its followers to hear from each other. Until then, the majority that elected the leader
 * is assumed to follow it.
 */
const NEW_LEADER_MS = 2_000;

export function isNewlyElected({ stats }: NodeReport): boolean {
  return stats.leaderForMs !== null && stats.leaderForMs < NEW_LEADER_MS;
}

/** Whether a majority can acknowledge writes. A joint configuration (§6) needs a majority of both C_old and C_new. */
export function hasWriteQuorum(observation: Observation): boolean {
  return hasQuorumMatching(observation, () => true);
}

/** An entry that a follower has lacked for this long may never reach it. */
const STALLED_LAG_MS = 2_000;

/** Whether a majority is acknowledging entries without delay. If not, a disk or link may be either slow or hung. */
export function isQuorumKeepingUp(observation: Observation): boolean {
  const peers = observation.leader?.stats.peers ?? [];
  return hasQuorumMatching(observation, (node) => {
    const lagMs = peers.find(({ id }) => id === node?.id)?.lagMs ?? 0;
    return lagMs < STALLED_LAG_MS && (node?.report?.stats.writingForMs ?? 0) < STUCK_WRITE_MS;
  });
}

function hasQuorumMatching(
  { leader, nodes }: Observation,
  isEligible: (node: ObservedNode | undefined) => boolean,
): boolean {
  if (leader === null) return false;
  return getVoterSets(leader.status.members).every((voters) => {
    const eligible = voters.filter((member) => {
      const node = nodes.find(({ id }) => id === member.id);
      return isEligible(node) && canAcknowledgeWrites(member, node, leader);
    });
    return eligible.length >= getQuorumSize(voters.length);
  });
}
