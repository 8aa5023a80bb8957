import { RaftError } from '../../lib/errors.ts';
import { logIndex, type NodeId, nodeId } from '../../raft/model/brands.ts';
import type { PeerAddress } from '../../raft/model/configuration.ts';
import type { MembershipRequest } from '../../raft/service.ts';
import type { MemberStatus, NodeStatus } from './schema.ts';

/** The voters and learners of a cluster. */
export interface Membership {
  readonly voters: readonly PeerAddress[];
  readonly learners: readonly PeerAddress[];
}

/** The current members, from the leader's status. Throws `change-in-progress` during a change. */
export function membershipOf(status: NodeStatus): Membership {
  const { phase } = status.configuration;
  if (phase !== 'stable') {
    throw new RaftError('change-in-progress', `A membership change is in progress (${phase}).`, {
      suggestions: ['raft config get   # shows its progress'],
    });
  }
  return { voters: addressesOf(status, 'voter'), learners: addressesOf(status, 'learner') };
}

/** Adds a member, or moves an existing one to this part. */
export function withMember(
  { voters, learners }: Membership,
  member: PeerAddress,
  part: 'voter' | 'learner',
): Membership {
  const others = {
    voters: voters.filter(({ id }) => id !== member.id),
    learners: learners.filter(({ id }) => id !== member.id),
  };
  return part === 'voter'
    ? { ...others, voters: [...others.voters, member] }
    : { ...others, learners: [...others.learners, member] };
}

/**
 * Adds a member, or changes the address of an existing one. A learner stays a learner: a new address must not give it a
 * vote.
 */
export function withAddress(
  membership: Membership,
  member: PeerAddress,
  part: 'voter' | 'learner',
): Membership {
  const isLearner = membership.learners.some(({ id }) => id === member.id);
  return withMember(membership, member, isLearner ? 'learner' : part);
}

/** Makes a learner a voter. A voter stays one. Throws `usage` if the node is not a member. */
export function withPromoted(membership: Membership, id: NodeId): Membership {
  const learner = membership.learners.find((member) => member.id === id);
  if (learner !== undefined) return withMember(membership, learner, 'voter');
  if (membership.voters.some((member) => member.id === id)) return membership;
  throw noMember(id);
}

/** Removes a member. Throws `usage` if the node is not a member. */
export function withoutMember({ voters, learners }: Membership, id: NodeId): Membership {
  if (![...voters, ...learners].some((member) => member.id === id)) throw noMember(id);
  return {
    voters: voters.filter((member) => member.id !== id),
    learners: learners.filter((member) => member.id !== id),
  };
}

/** Requests this membership, on the condition that the configuration is still the one in `status`. */
export function membershipRequest(
  status: NodeStatus,
  { voters, learners }: Membership,
  isForced: boolean,
): MembershipRequest {
  return { voters, learners, expectIndex: logIndex(status.configuration.index), isForced };
}

function addressesOf({ members }: NodeStatus, part: MemberStatus['part']): readonly PeerAddress[] {
  return members
    .filter((member) => member.part === part)
    .map(({ id, url }) => ({ id: nodeId(id), url: url ?? undefined }));
}

function noMember(id: NodeId): RaftError {
  return new RaftError('usage', `Node ${id} is not a member of this cluster.`, {
    suggestions: ['raft config get   # lists the members'],
  });
}
