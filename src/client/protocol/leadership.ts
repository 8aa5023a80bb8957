import { getQuorumSize } from '../../raft/model/configuration.ts';
import type { MemberStatus, NodeStatus } from './schema.ts';

/**
 * The node with the newest configuration, which is never older than one that is known to be committed. A higher term
 * takes precedence over a higher index: an isolated leader of an earlier term may have uncommitted configurations with
 * high indexes.
 */
export function newestConfiguration(statuses: readonly NodeStatus[]): NodeStatus | undefined {
  // A node that is not a member yet has no configuration.
  const known = statuses.filter(({ members }) => members.length > 0);
  const indexes = known.map(({ configuration, commitIndex }) =>
    configuration.index <= commitIndex ? configuration.index : 0,
  );
  const committed = Math.max(0, ...indexes);
  return known
    .filter(({ configuration }) => configuration.index >= committed)
    .toSorted((a, b) => b.term - a.term || b.configuration.index - a.configuration.index)[0];
}

/** The leader of the highest term. One that was paused may not know yet that it was replaced. */
export function newestLeader(statuses: readonly NodeStatus[]): NodeStatus | undefined {
  return statuses.filter(({ role }) => role === 'leader').toSorted((a, b) => b.term - a.term)[0];
}

/** The leader, if every node answers and names the same one in the same term. */
export function agreedLeader(statuses: readonly (NodeStatus | undefined)[]): NodeStatus | undefined {
  const leader = statuses.find((status) => status?.role === 'leader');
  if (leader === undefined) return undefined;
  const agreed = statuses.every((status) => status?.leaderId === leader.id && status.term === leader.term);
  return agreed ? leader : undefined;
}

/**
 * The leader of the highest term, if a majority of the voters follows it in that term; in a joint configuration, a
 * majority of C_old and one of C_new. An isolated leader, or one that was paused, is not followed. `mute` nodes run, but give
 * no status here: they follow a leader that hears them.
 */
export function followedLeader(
  statuses: readonly NodeStatus[],
  mute: readonly string[] = [],
): NodeStatus | undefined {
  const leader = newestLeader(statuses);
  if (leader === undefined) return undefined;
  const followers = new Set(
    statuses
      .filter((status) => status.leaderId === leader.id && status.term === leader.term)
      .map((status) => status.id),
  );
  for (const { id, isHeard } of leader.members) if (isHeard === true && mute.includes(id)) followers.add(id);
  const isFollowed = (voters: readonly MemberStatus[]): boolean =>
    voters.filter(({ id }) => followers.has(id)).length >= getQuorumSize(voters.length);
  return voterSets(leader.members).every(isFollowed) ? leader : undefined;
}

/**
 * The id of a leader that gives no status here, but that a majority names, with its own vote. Followers forget a leader that they
 * have not heard from for an election timeout, so it leads, whatever keeps it from answering.
 */
export function namedLeader(statuses: readonly NodeStatus[]): string | undefined {
  const members = newestConfiguration(statuses)?.members ?? [];
  const terms = statuses.toSorted((a, b) => b.term - a.term);
  return (
    terms.find(({ leaderId, term }) => {
      if (leaderId === null || statuses.some(({ id }) => id === leaderId)) return false;
      const names = (id: string): boolean =>
        id === leaderId ||
        statuses.some((status) => status.id === id && status.leaderId === leaderId && status.term === term);
      return voterSets(members).every(
        (voters) => voters.filter(({ id }) => names(id)).length >= getQuorumSize(voters.length),
      );
    })?.leaderId ?? undefined
  );
}

/** The voters of C_old and of C_new (§6). Both are the same unless a change is in progress. */
export function voterSets(members: readonly MemberStatus[]): readonly (readonly MemberStatus[])[] {
  const withParts = (...parts: readonly MemberStatus['part'][]) =>
    members.filter(({ part }) => parts.includes(part));
  return [withParts('voter', 'leaving'), withParts('voter', 'joining')];
}
