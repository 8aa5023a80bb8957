// Compares this cluster with another one whose nodes answer at the members' addresses.

import { compareNodeIds, type NodeId } from '../model/brands.ts';
import type { Member } from '../model/configuration.ts';
import type { ClusterDescription } from '../ports.ts';
import { MEMBERS_TEXT_LENGTH_MAX } from './hello-header.ts';

export interface PeerStanding {
  readonly member: Member;
  /** Whether the peer has accepted a message from this node. */
  admitsThisNode: boolean;
  /** If a node of another cluster responds at the peer's address, the size of that cluster; otherwise 0. */
  otherClusterSize: number;
}

type Peers = ReadonlyMap<NodeId, Readonly<PeerStanding>>;

/** Returns the member list, and the number of members that accept this node, including itself. */
export function summarizeLocalCluster(selfMember: Member | undefined, peers: Peers): ClusterDescription {
  const others = [...peers.values()];
  const members = [...(selfMember === undefined ? [] : [selfMember]), ...others.map(({ member }) => member)]
    .sort((a, b) => compareNodeIds(a.id, b.id))
    .map(({ id, url }) => `${id}=${url}`)
    .join(',');
  return {
    members: members.length > MEMBERS_TEXT_LENGTH_MAX ? '' : members,
    size: 1 + others.filter(({ admitsThisNode, otherClusterSize }) => admitsThisNode && otherClusterSize === 0).length,
  };
}

/**
 * Some members may have been bootstrapped as another cluster. Returns true if the remaining members are not a majority,
 * or do not outnumber that cluster. A node with an empty log then stops, so that at most one cluster continues.
 */
export function isOutnumbered(peers: Peers, isQuorum: (includes: (id: NodeId) => boolean) => boolean): boolean {
  const otherClusterSizes = [...peers.values()].map((peer) => peer.otherClusterSize);
  const remainingMemberCount = 1 + otherClusterSizes.filter((size) => size === 0).length;
  return !isQuorum((id) => !peers.get(id)?.otherClusterSize) || Math.max(...otherClusterSizes) >= remainingMemberCount;
}

/** Describes how the member lists of two clusters differ; undefined if they are equal or one is unavailable. */
export function describeMemberDifference(
  localCluster: ClusterDescription,
  otherNodeId: NodeId,
  otherCluster: ClusterDescription,
): string | undefined {
  if (localCluster.members === '' || otherCluster.members === '') return undefined;
  const [localMembers, remoteMembers] = [localCluster.members.split(','), otherCluster.members.split(',')];
  const onlyLocal = localMembers.filter((member) => !remoteMembers.includes(member));
  const onlyRemote = remoteMembers.filter((member) => !localMembers.includes(member));
  const clauses = [
    ...(onlyLocal.length === 0 ? [] : [`only this node has ${onlyLocal.join(' and ')}`]),
    ...(onlyRemote.length === 0 ? [] : [`only node ${otherNodeId} has ${onlyRemote.join(' and ')}`]),
  ];
  return clauses.length === 0 ? undefined : `the members differ: ${clauses.join(', ')}`;
}
