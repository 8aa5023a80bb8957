// Determines the leader and the current configuration from the statuses of several nodes, which may disagree.

import { getQuorumSize } from '../../raft/model/configuration.ts';
import type { MemberStatus, NodeStatus } from './schema.ts';

/**
 * Returns the status with the newest configuration. Ignores configurations older than one that any node has
 * committed. Among the rest, the node's term counts before the configuration's index: an isolated leader of an
 * earlier term may have uncommitted configurations with high indexes.
 */
export function findNewestConfigStatus(statuses: readonly NodeStatus[]): NodeStatus | undefined {
  // A node that is not a member yet has no configuration.
  const memberStatuses = statuses.filter(({ members }) => members.length > 0);
  const committedConfigIndexes = memberStatuses.map(({ configuration, commitIndex }) =>
    configuration.index <= commitIndex ? configuration.index : 0,
  );
  const newestCommittedIndex = Math.max(0, ...committedConfigIndexes);
  return memberStatuses
    .filter(({ configuration }) => configuration.index >= newestCommittedIndex)
    .toSorted((a, b) => b.term - a.term || b.configuration.index - a.configuration.index)[0];
}

/** Returns the leader with the highest term. A deposed leader that was paused may still claim to lead. */
export function findNewestLeader(statuses: readonly NodeStatus[]): NodeStatus | undefined {
  return statuses.filter(({ role }) => role === 'leader').toSorted((a, b) => b.term - a.term)[0];
}

/** Returns the leader if every node responded, and all report the same leader and term. */
export function findUnanimousLeader(statuses: readonly (NodeStatus | undefined)[]): NodeStatus | undefined {
  const leader = statuses.find((status) => status?.role === 'leader');
  if (leader === undefined) return undefined;
  const isUnanimous = statuses.every((status) => status?.leaderId === leader.id && status.term === leader.term);
  return isUnanimous ? leader : undefined;
}

/**
 * Returns the leader with the highest term if a majority of the voters follows it in that term; in a joint
 * configuration, a majority of both C_old and C_new. This rules out an isolated or paused leader.
 *
 * `idsWithoutStatus` are running nodes that gave us no status. They count as followers if the leader hears from them.
 */
export function findLeaderWithQuorum(
  statuses: readonly NodeStatus[],
  idsWithoutStatus: readonly string[] = [],
): NodeStatus | undefined {
  const leader = findNewestLeader(statuses);
  if (leader === undefined) return undefined;
  const supporterIds = new Set(
    statuses
      .filter((status) => status.leaderId === leader.id && status.term === leader.term)
      .map((status) => status.id),
  );
  for (const { id, isHeard } of leader.members)
    if (isHeard === true && idsWithoutStatus.includes(id)) supporterIds.add(id);
  return hasQuorum(leader.members, (id) => supporterIds.has(id)) ? leader : undefined;
}

/**
 * Returns the id of a leader that gave us no status, if a majority (counting that leader) names it. Such a leader is
 * alive although we cannot reach it, because followers forget a leader after an election timeout without contact.
 */
export function findLeaderNamedByQuorum(statuses: readonly NodeStatus[]): string | undefined {
  const members = findNewestConfigStatus(statuses)?.members ?? [];
  const newestFirst = statuses.toSorted((a, b) => b.term - a.term);
  const witness = newestFirst.find(({ leaderId, term }) => {
    if (leaderId === null || statuses.some(({ id }) => id === leaderId)) return false;
    const followers = statuses.filter((status) => status.leaderId === leaderId && status.term === term);
    return hasQuorum(members, (id) => id === leaderId || followers.some((status) => status.id === id));
  });
  return witness?.leaderId ?? undefined;
}

function hasQuorum(members: readonly MemberStatus[], isSupporter: (id: string) => boolean): boolean {
  return findVoterSetWithoutQuorum(members, ({ id }) => isSupporter(id)) === undefined;
}

/** A joint configuration (§6) needs a majority of both C_old and C_new. Returns the first set without a majority. */
export function findVoterSetWithoutQuorum(
  members: readonly MemberStatus[],
  isCounted: (voter: MemberStatus) => boolean,
): readonly MemberStatus[] | undefined {
  return getVoterSets(members).find((voters) => voters.filter(isCounted).length < getQuorumSize(voters.length));
}

/**
 * Returns the voters of C_old and of C_new (§6). By its `part`, a `leaving` member votes only in C_old, and a
 * `joining` one only in C_new. The two sets are equal unless a change is in progress.
 */
export function getVoterSets(members: readonly MemberStatus[]): readonly (readonly MemberStatus[])[] {
  const filterBySuffrage = (...suffrages: readonly MemberStatus['part'][]) =>
    members.filter(({ part }) => suffrages.includes(part));
  return [filterBySuffrage('voter', 'leaving'), filterBySuffrage('voter', 'joining')];
}
