// Determines which nodes can vote, and whether enough of them reach each other to elect a leader.

import { findVoterSetWithoutQuorum } from '../../client/protocol/leadership.ts';
import type { MemberStatus } from '../../client/protocol/schema.ts';
import { isAcceptedBy } from './links.ts';
import type { Observation, ObservedNode } from './observation.ts';

function canRequestVote(candidate: ObservedNode, voter: ObservedNode, observation: Observation): boolean {
  const acceptsCandidate = isAcceptedBy(candidate, voter);
  if (acceptsCandidate === undefined)
    return mayReach(candidate, voter, observation) && mayReach(voter, candidate, observation);
  // Just after a link breaks, the voter may still report that it accepts the candidate's messages, so check the link.
  return acceptsCandidate && mayReach(candidate, voter, observation);
}

/** Whether `from` can reach `to`. True unless it has probed `to` with a test request, and got no report. */
function mayReach(from: ObservedNode, to: ObservedNode, { peerProbes }: Observation): boolean {
  const peerProbe = peerProbes.find((each) => each.from === from.id && each.to === to.id);
  return from === to || peerProbe === undefined || peerProbe.response.type === 'report';
}

export function canVote(node: ObservedNode): boolean {
  return node.report !== null && !hasLostData(node);
}

/** Whether a member runs on an older copy of its data, or was wiped and so knows no members. */
export function hasLostData({ report, awaitsConfiguration }: ObservedNode): boolean {
  return report !== null && (report.status.isOutdated || (report.status.members.length === 0 && !awaitsConfiguration));
}

/** Each voter forms a group with the voters that it can ask for a vote. Returns a majority group, else the largest. */
export function findLargestVoterGroup(observation: Observation): readonly ObservedNode[] {
  const members = observation.membershipSource?.members ?? [];
  const isVoter = (node: ObservedNode) => members.some(({ id, part }) => id === node.id && part !== 'learner');
  const voters = observation.nodes.filter((node) => canVote(node) && isVoter(node));
  const groups = voters.map((candidate) => voters.filter((other) => canRequestVote(candidate, other, observation)));
  return groups.find((group) => isMajority(group, members)) ?? groups.toSorted((a, b) => b.length - a.length)[0] ?? [];
}

export function isMajority(group: readonly ObservedNode[], members: readonly MemberStatus[]): boolean {
  return findVoterSetWithoutQuorum(members, ({ id }) => group.some((node) => node.id === id)) === undefined;
}
