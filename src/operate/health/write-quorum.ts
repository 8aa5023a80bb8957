// Decides whether the leader has a quorum of voters that can acknowledge writes.

import { findVoterSetWithoutQuorum } from '../../client/protocol/leadership.ts';
import type { MemberStatus, NodeReport } from '../../client/protocol/schema.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { isLinkCut } from './links.ts';
import type { NodeWithReport, Observation, ObservedNode } from './observation.ts';
import { STARTUP_GRACE_MS, STUCK_WRITE_MS } from './slow-writes.ts';
import { canVote } from './voter-groups.ts';

/** A leader that is short of CPU reads messages late, so a healthy follower may seem silent for this long. */
const CONTACT_GRACE_MS = 2_000;

/** Whether a voter can acknowledge a write in time: it follows the leader, has disk space, and keeps up. */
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
  if (isOutOfContact || (node?.report != null && isDiskUnwritable(node.report))) return false;
  const lagMs = peer?.lagMs ?? 0;
  if (lagMs >= CLIENT_TIMEOUT_MS || isReplicationStuck(id, leader)) return false;
  if (node?.report != null) {
    const { leaderId } = node.report.status;
    return (leaderId === leader.status.id || (isLeaderNew && leaderId === null)) && canVote(node);
  }
  // The node did not respond to our query. It may only be busy, so rely on whether the leader hears from it.
  return isHeard === true && node?.state !== 'stopped' && node?.state !== 'paused';
}

function isDiskUnwritable({ stats: { disk, writingForMs } }: NodeReport): boolean {
  return (
    disk.isAlmostFull || disk.isLogLost === true || disk.failure !== undefined || writingForMs >= CLIENT_TIMEOUT_MS
  );
}

/**
 * Whether a member has acknowledged no entry since the election (its `lagMs` is null), although every leader starts
 * by appending one. This happens if an already open connection delivers short messages, but no entries.
 */
function isReplicationStuck(id: string, leader: NodeReport): boolean {
  return !isNewlyElected(leader) && leader.stats.peers.find((peer) => peer.id === id)?.lagMs === null;
}

/** Whether a follower answers heartbeats and lacks entries, but has had none to write for several seconds. */
export function isDeprivedOfEntries(
  { report: { status, stats }, isLate }: NodeWithReport,
  leader: NodeReport,
): boolean {
  const peer = leader.stats.peers.find(({ id }) => id === status.id);
  // A node that is late with its report may have just been paused, which is no fault of the link.
  const isResponsive = stats.uptimeMs >= STARTUP_GRACE_MS && !isLate;
  if (!isResponsive || peer?.snapshotBytes !== null || status.lastIndex >= leader.status.lastIndex) return false;
  const isIdle = stats.writes.count === 0 && stats.writingForMs === 0 && peer.lastContactMs < CONTACT_GRACE_MS;
  return isReplicationStuck(status.id, leader) || (isIdle && (peer.lagMs ?? 0) >= STALLED_LAG_MS);
}

/** For this long after an election, voters are assumed to follow the leader, even without contact yet. */
const NEW_LEADER_GRACE_MS = 2_000;

export function isNewlyElected({ stats }: NodeReport): boolean {
  return stats.leaderForMs !== null && stats.leaderForMs < NEW_LEADER_GRACE_MS;
}

/** Whether a majority can acknowledge writes. A joint configuration (§6) needs a majority of both C_old and C_new. */
export function hasWriteQuorum(observation: Observation): boolean {
  const cutOff = listNodesBeyondLeader(observation);
  return hasQuorumMatching(observation, (node) => node === undefined || !cutOff.includes(node));
}

/** Lists the nodes to which the leader's link is cut. They keep following it until their election timeout. */
export function listNodesBeyondLeader({ leader, nodes, userCuts }: Observation): readonly ObservedNode[] {
  const leaderNode = nodes.find(({ id }) => id === leader?.status.id);
  return leaderNode === undefined ? [] : nodes.filter((node) => isLinkCut(leaderNode, node, userCuts));
}

/** A replication lag this long suggests that the entry may never reach the follower. */
const STALLED_LAG_MS = 2_000;

/** Whether a majority is acknowledging entries without delay. If not, a disk or link may be either slow or hung. */
export function isQuorumKeepingUp(observation: Observation): boolean {
  const peers = observation.leader?.stats.peers ?? [];
  return hasQuorumMatching(observation, (node) => {
    const lagMs = peers.find(({ id }) => id === node?.id)?.lagMs ?? 0;
    return lagMs < STALLED_LAG_MS && (node?.report?.stats.writingForMs ?? 0) < STUCK_WRITE_MS;
  });
}

/** Whether a majority of each voter set can acknowledge writes and also satisfies `isEligible`. */
function hasQuorumMatching(
  { leader, nodes }: Observation,
  isEligible: (node: ObservedNode | undefined) => boolean,
): boolean {
  if (leader === null) return false;
  const isCounted = (voter: MemberStatus): boolean => {
    const node = nodes.find(({ id }) => id === voter.id);
    return isEligible(node) && canAcknowledgeWrites(voter, node, leader);
  };
  return findVoterSetWithoutQuorum(leader.status.members, isCounted) === undefined;
}
