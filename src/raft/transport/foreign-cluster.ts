import { compareNodeIds, type NodeId } from '../model/brands.ts';
import type { Member } from '../model/configuration.ts';
import type { ClusterDescription } from '../ports.ts';
import { MEMBERS_TEXT_LENGTH_MAX } from './hello-header.ts';

/** What the functions below need to know about another member. */
interface Peer {
  readonly member: Member;
  readonly admitsThisNode: boolean;
  readonly foreignNodes: number;
}

type Peers = ReadonlyMap<NodeId, Peer>;

/** What this node reports about its cluster to a node of another one. */
export function groupOf(own: Member | undefined, peers: Peers): ClusterDescription {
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
 * Whether a new node should stop, because others were set up in another way: the rest of its members are no majority, or no
 * more than the nodes that work together without it. So at most one of two groups continues.
 */
export function isOutnumbered(
  peers: Peers,
  isQuorum: (includes: (id: NodeId) => boolean) => boolean,
): boolean {
  const foreignNodes = [...peers.values()].map((peer) => peer.foreignNodes);
  const rest = 1 + foreignNodes.filter((count) => count === 0).length;
  return !isQuorum((id) => !peers.get(id)?.foreignNodes) || Math.max(...foreignNodes) >= rest;
}

/** How the members of two groups differ, as a clause; undefined if they do not. It is not known which of them is right. */
export function differenceOf(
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
