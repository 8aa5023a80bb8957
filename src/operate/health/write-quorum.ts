import { getVoterSets } from '../../client/protocol/leadership.ts';
import type { MemberStatus, NodeReport } from '../../client/protocol/schema.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { getQuorumSize } from '../../raft/model/configuration.ts';
import type { Observation, ObservedNode } from './observation.ts';
import { canVote } from './reach.ts';
import { STUCK_WRITE_MS } from './slow-writes.ts';

/** A leader that gets little processor time may not have read yet what a follower has sent in this time. */
const UNREAD_MS = 2_000;

/**
 * Whether a voter can acknowledge a write before the client times out: it follows the leader, has disk space, and is
 * not far behind.
 */
export function canConfirm(
  { id, isHeard }: MemberStatus,
  node: ObservedNode | undefined,
  leader: NodeReport,
): boolean {
  const isNew = hasJustBegun(leader);
  const peer = leader.stats.peers.find((each) => each.id === id);
  const mayBeHeard = node?.report != null && (isNew || (peer?.lastContactMs ?? UNREAD_MS) < UNREAD_MS);
  const isMissed = isHeard === false && !mayBeHeard;
  if (isMissed || (node?.report != null && refusesWrites(node.report))) return false;
  const lagMs = peer?.lagMs ?? 0;
  if (lagMs >= CLIENT_TIMEOUT_MS || takesNoEntries(id, leader)) return false;
  if (node?.report != null) {
    const { leaderId } = node.report.status;
    return (leaderId === leader.status.id || (isNew && leaderId === null)) && canVote(node);
  }
  // A busy node may answer its leader, but not this command.
  return isHeard === true && node?.state !== 'stopped' && node?.state !== 'paused';
}

function refusesWrites({ stats: { disk, writingForMs } }: NodeReport): boolean {
  return disk.isAlmostFull || disk.failure !== undefined || writingForMs >= CLIENT_TIMEOUT_MS;
}

/**
 * Whether a member has not confirmed an entry since its leader was elected, although every leader begins with one. Then only
 * short messages reach it, over a connection that was open before.
 */
export function takesNoEntries(id: string, leader: NodeReport): boolean {
  return !hasJustBegun(leader) && leader.stats.peers.find((peer) => peer.id === id)?.lagMs === null;
}

/** Followers need a moment to notice a new leader, and it needs one to hear from them. A majority has voted for it. */
const NEW_LEADER_MS = 2_000;

export function hasJustBegun({ stats }: NodeReport): boolean {
  return stats.leaderForMs !== null && stats.leaderForMs < NEW_LEADER_MS;
}

/** Whether a majority can confirm writes; in a joint configuration (§6), one of C_old and one of C_new. */
export function hasWriteQuorum(observation: Observation): boolean {
  return hasQuorumOf(observation, () => true);
}

/** An entry that a follower lacks for this long may never reach it, in milliseconds. */
const WAITING_MS = 2_000;

/** Whether a majority confirms entries now. A disk or a link that does not answer may be slow, or hang. */
export function isConfirming(observation: Observation): boolean {
  const peers = observation.leader?.stats.peers ?? [];
  return hasQuorumOf(observation, (node) => {
    const lagMs = peers.find(({ id }) => id === node?.id)?.lagMs ?? 0;
    return lagMs < WAITING_MS && (node?.report?.stats.writingForMs ?? 0) < STUCK_WRITE_MS;
  });
}

function hasQuorumOf(
  { leader, nodes }: Observation,
  isAble: (node: ObservedNode | undefined) => boolean,
): boolean {
  if (leader === null) return false;
  return getVoterSets(leader.status.members).every((voters) => {
    const able = voters.filter((member) => {
      const node = nodes.find(({ id }) => id === member.id);
      return isAble(node) && canConfirm(member, node, leader);
    });
    return able.length >= getQuorumSize(voters.length);
  });
}
