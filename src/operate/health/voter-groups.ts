// Determines which nodes can vote, and whether enough of them reach each other to elect a leader.

import { findVoterSetWithoutQuorum } from '../../client/protocol/leadership.ts';
import type { MemberStatus } from '../../client/protocol/schema.ts';
import { isAcceptedBy } from './links.ts';
import type { Observation, ObservedNode } from './observation.ts';

/** A peer counts as cut off after this long without contact, which is several election timeouts. */
const CUT_OFF_MS = 2_000;

function canRequestVote(candidate: ObservedNode, voter: ObservedNode, observation: Observation): boolean {
  const acceptsCandidate = isAcceptedBy(candidate, voter);
  if (acceptsCandidate === undefined)
    return mayReach(candidate, voter, observation) && mayReach(voter, candidate, observation);
  // Just after a link breaks, the voter may still report that it accepts the candidate's messages, so check the link.
  return acceptsCandidate && mayReach(candidate, voter, observation);
}

/**
 * Whether `from` can reach `to`; true if nothing shows otherwise. If `from` has probed `to` with a test request,
 * the result of that probe decides.
 *
 * Releases up to 0.1.0 do not report the state of their links (`stats.links`), so the last contact with `to` decides.
 * That time is meaningful only after a while without a leader, because a follower hears only from the leader.
 */
function mayReach(from: ObservedNode, to: ObservedNode, { peerProbes }: Observation): boolean {
  if (from === to) return true;
  const peerProbe = peerProbes.find((each) => each.from === from.id && each.to === to.id);
  if (peerProbe !== undefined) return peerProbe.response.type === 'report';
  if (from.report?.stats.links !== undefined || getLeaderlessDurationMs(from) < CUT_OFF_MS) return true;
  const peerStats = from.report?.stats.peers.find(({ id }) => id === to.id);
  return peerStats !== undefined && peerStats.lastContactMs < CUT_OFF_MS;
}

/** Returns the time since the node started or changed its role, or 0 if it has since learned of a leader. */
function getLeaderlessDurationMs({ report }: ObservedNode): number {
  if (report === null) return 0;
  const lastRoleEvent = report.stats.events.findLast(
    ({ type }) => type === 'role' || type === 'leader' || type === 'started',
  );
  return lastRoleEvent === undefined || lastRoleEvent.type === 'leader' ? 0 : report.stats.atMs - lastRoleEvent.atMs;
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
