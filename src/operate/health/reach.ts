import { getVoterSets } from '../../client/protocol/leadership.ts';
import type { MemberStatus } from '../../client/protocol/schema.ts';
import { getQuorumSize } from '../../raft/model/configuration.ts';
import { isAccepted } from './links.ts';
import type { Observation, ObservedNode } from './observation.ts';

/** A peer counts as cut off if it was not heard from for this long: several election timeouts. */
const CUT_OFF_MS = 2_000;

/** Whether a node can request the vote of another one. */
function canAsk(from: ObservedNode, to: ObservedNode, observation: Observation): boolean {
  const accepted = isAccepted(from, to);
  if (accepted === undefined) return mayReach(from, to, observation) && mayReach(to, from, observation);
  // A link that was cut a moment ago has an answer from before.
  return accepted && mayReach(from, to, observation);
}

/**
 * Whether one node can reach another, as far as is known. The result of a probe decides. Releases up to d840308 do not
 * report their links, so for them the last contact decides, but only some time after the loss of the leader: until then,
 * followers hear from nobody else.
 */
function mayReach(from: ObservedNode, to: ObservedNode, { peerProbes }: Observation): boolean {
  if (from === to) return true;
  const peerProbe = peerProbes.find((each) => each.from === from.id && each.to === to.id);
  if (peerProbe !== undefined) return peerProbe.answer.type === 'report';
  if (from.report?.stats.links !== undefined || withoutLeaderForMs(from) < CUT_OFF_MS) return true;
  const contact = from.report?.stats.peers.find(({ id }) => id === to.id);
  return contact !== undefined && contact.lastContactMs < CUT_OFF_MS;
}

function withoutLeaderForMs({ report }: ObservedNode): number {
  if (report === null) return 0;
  const last = report.stats.events.findLast(
    ({ type }) => type === 'role' || type === 'leader' || type === 'started',
  );
  return last === undefined || last.type === 'leader' ? 0 : report.stats.atMs - last.atMs;
}

/** Whether a node can vote: it runs, and has not lost data. */
export function canVote(node: ObservedNode): boolean {
  return node.report !== null && !hasLostData(node);
}

/** For members: one that knows no members has none of its data. */
export function hasLostData({ report }: ObservedNode): boolean {
  return report !== null && (report.status.isOutdated || report.status.members.length === 0);
}

/**
 * The largest group of voters that one of its members can reach, including that member. Only this group can have a
 * leader.
 */
export function largestGroup(observation: Observation): readonly ObservedNode[] {
  const { source, nodes } = observation;
  const voters = nodes.filter((node) => canVote(node) && isVoter(node, source?.members ?? []));
  const groups = voters.map((center) => voters.filter((other) => canAsk(center, other, observation)));
  const members = source?.members ?? [];
  return (
    groups.find((group) => isMajority(group, members)) ??
    groups.toSorted((a, b) => b.length - a.length)[0] ??
    []
  );
}

/** Whether a group of nodes has a majority; in a joint configuration (§6), one of C_old and one of C_new. */
export function isMajority(group: readonly ObservedNode[], members: readonly MemberStatus[]): boolean {
  return getVoterSets(members).every(
    (voters) =>
      voters.filter(({ id }) => group.some((node) => node.id === id)).length >= getQuorumSize(voters.length),
  );
}

function isVoter({ id }: ObservedNode, members: readonly MemberStatus[]): boolean {
  return members.some((member) => member.id === id && member.part !== 'learner');
}
