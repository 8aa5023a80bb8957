// Computes the target membership for adding, promoting or removing a node, and the request that applies it.

import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { logIndex, type NodeId, nodeId } from '../../raft/model/brands.ts';
import type { PeerAddress } from '../../raft/model/configuration.ts';
import type { MembershipRequest } from '../../raft/service.ts';
import type { MemberStatus, NodeStatus } from './schema.ts';

export interface Membership {
  readonly voters: readonly PeerAddress[];
  readonly learners: readonly PeerAddress[];
}

export type MembershipView = Pick<NodeStatus, 'members' | 'configuration'>;

/** Returns the current members from the leader's status. Throws `change-in-progress` during a membership change. */
export function getStableMembership(status: MembershipView): Membership {
  const { phase } = status.configuration;
  if (phase !== 'stable') {
    throw new RaftError('change-in-progress', `A membership change is in progress (${phase}).`, {
      suggestions: [suggest('config get', [], 'shows its progress')],
    });
  }
  return getCurrentMembership(status.members);
}

/** During joint consensus, a member keeps its old role. */
export function getCurrentMembership(members: readonly Pick<MemberStatus, 'id' | 'url' | 'part'>[]): Membership {
  const listAddresses = (...parts: readonly MemberStatus['part'][]) =>
    members
      .filter(({ part }) => parts.includes(part))
      .map(({ id, url }) => ({ id: nodeId(id), url: url ?? undefined }));
  return { voters: listAddresses('voter', 'leaving'), learners: listAddresses('learner', 'joining') };
}

/** Returns the membership with `member` as a voter or a learner, replacing any member with the same id. */
export function planSetMember(membership: Membership, member: PeerAddress, suffrage: 'voter' | 'learner'): Membership {
  const others = omitMember(membership, member.id);
  return suffrage === 'voter'
    ? { ...others, voters: [...others.voters, member] }
    : { ...others, learners: [...others.learners, member] };
}

/**
 * Returns the membership with `member` added, or with its address updated. An existing learner stays a learner,
 * because a new address must not give it a vote.
 */
export function planAddOrUpdateMember(
  membership: Membership,
  member: PeerAddress,
  suffrage: 'voter' | 'learner',
): Membership {
  const isAlreadyLearner = membership.learners.some(({ id }) => id === member.id);
  return planSetMember(membership, member, isAlreadyLearner ? 'learner' : suffrage);
}

/** Promotes a learner to voter; a voter stays as it is. Throws `usage` if the node is not a member. */
export function planPromotion(membership: Membership, id: NodeId): Membership {
  const learner = membership.learners.find((member) => member.id === id);
  if (learner !== undefined) return planSetMember(membership, learner, 'voter');
  if (membership.voters.some((member) => member.id === id)) return membership;
  throw createNotMemberError(`Node ${id}`);
}

export function planRemoval(membership: Membership, id: NodeId): Membership {
  if (![...membership.voters, ...membership.learners].some((member) => member.id === id))
    throw createNotMemberError(`Node ${id}`);
  return omitMember(membership, id);
}

function omitMember({ voters, learners }: Membership, id: NodeId): Membership {
  return {
    voters: voters.filter((member) => member.id !== id),
    learners: learners.filter((member) => member.id !== id),
  };
}

/** Builds a request that the leader rejects if its configuration is no longer the one in `status`. */
export function buildMembershipRequest(
  status: MembershipView,
  { voters, learners }: Membership,
  isForced: boolean,
): MembershipRequest {
  return { voters, learners, expectIndex: logIndex(status.configuration.index), isForced };
}

export function createNotMemberError(name: string): RaftError {
  return new RaftError('usage', `${name} is not a member of this cluster.`, {
    suggestions: [suggest('config get', [], 'lists the members')],
  });
}
