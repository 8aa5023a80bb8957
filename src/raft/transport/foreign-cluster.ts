import { compareNodeIds, type NodeId } from '../model/brands.ts';
import type { Member } from '../model/configuration.ts';
import type { ClusterDescription } from '../ports.ts';
import { MEMBERS_TEXT_LENGTH_MAX } from './hello-header.ts';

/** What is needed about another member to compare this cluster with another one. */
interface PeerSummary {
  readonly member: Member;
  readonly admitsThisNode: boolean;
  readonly foreignNodes: number;
}

type PeerSummaries = ReadonlyMap<NodeId, PeerSummary>;

/**
 * Returns what this node reports to a node of another cluster: its member list, and how many nodes work with it,
 * including itself.
 */
export function summarizeOwnCluster(own: Member | undefined, peers: PeerSummaries): ClusterDescription {
  const others = [...peers.values()];
  const members = [...(own === undefined ? [] : [own]), ...others.map(({ member }) => member)]
    .sort((a, b) => compareNodeIds(a.id, b.id))
    .map(({ id, url }) => `${id}=${url}`)
    .join(',');
  return {
    members: members.length > MEMBERS_TEXT_LENGTH_MAX ? '' : members,
    size:
      1 + others.filter(({ admitsThisNode, foreignNodes }) => admitsThisNode && foreignNodes === 0).length,
  };
}

/**
 * Whether a new node should stop because other members were bootstrapped differently. That is so if the remaining
 * members are not a majority, or do not outnumber the other group. As a result, at most one of two groups continues.
 */
export function isOutnumbered(
  peers: PeerSummaries,
  isQuorum: (includes: (id: NodeId) => boolean) => boolean,
): boolean {
  const foreignNodes = [...peers.values()].map((peer) => peer.foreignNodes);
  const rest = 1 + foreignNodes.filter((count) => count === 0).length;
  return !isQuorum((id) => !peers.get(id)?.foreignNodes) || Math.max(...foreignNodes) >= rest;
}

/**
 * Describes how the member lists of two groups differ, as a clause; undefined if they are equal or one is
 * unavailable. Neither list is known to be the right one.
 */
export function describeMemberDifference(
  own: ClusterDescription,
  id: NodeId,
  other: ClusterDescription,
): string | undefined {
  if (own.members === '' || other.members === '') return undefined;
  const [here, there] = [own.members.split(','), other.members.split(',')];
  const onlyHere = here.filter((member) => !there.includes(member));
  const onlyThere = there.filter((member) => !here.includes(member));
  const parts = [
    ...(onlyHere.length === 0 ? [] : [`only this node has ${onlyHere.join(' and ')}`]),
    ...(onlyThere.length === 0 ? [] : [`only node ${id} has ${onlyThere.join(' and ')}`]),
  ];
  return parts.length === 0 ? undefined : `the members differ: ${parts.join(', ')}`;
}
