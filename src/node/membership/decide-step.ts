// What a running node does next to become a member (docs/internals/decisions/0030-joins.md). No I/O.

import type { MembershipView } from '../../client/protocol/membership-plan.ts';
import type { MemberStatus, NodeStatus } from '../../client/protocol/schema.ts';

export type JoinSuffrage = 'voter' | 'learner';

export interface JoinOptions {
  /** Base URLs of members. */
  readonly servers: readonly string[];
  /** The voting rights to request. With `none`, the node only waits until an operator adds it. */
  readonly part: JoinSuffrage | 'none';
}

/** `reason` is a clause about the node, as `raft status` shows it. `advice` is for the node's own log. */
export type Wait = { readonly type: 'wait'; readonly reason: string; readonly advice?: string | undefined };

export type FoundLeader = { readonly type: 'leader'; readonly status: NodeStatus };

export type OwnStatus = MembershipView & Pick<NodeStatus, 'id' | 'isMember' | 'isOutdated' | 'lastApplied'>;

/**
 * Returns the join that a starting node still has to finish, if any. Services pass `requested` at every start, so it
 * counts only for an empty log or a join that is still `saved`. Otherwise a restart would undo a demotion or removal.
 */
export function findPendingJoin(
  requested: JoinOptions | undefined,
  saved: JoinOptions | undefined,
  own: OwnStatus & Pick<JoinState, 'addedAt'> & { readonly hadEntries: boolean },
): JoinOptions | undefined {
  if (requested === undefined || (own.hadEntries && saved === undefined)) return undefined;
  if (saved?.part === 'learner') return { ...requested, part: 'learner' };
  // A voter that was not added has saved this join to rejoin, and may have left the members already.
  const isVoter = own.hadEntries && own.isMember === true && findMember(own, own.id)?.part === 'voter';
  return isVoter && own.addedAt !== undefined ? undefined : requested;
}

/**
 * Whether only an admin can have removed a directory with data that the leader does not list. A node saves a join, and
 * forgets that it was added, before it removes itself to rejoin.
 */
export function isRemovalFinal(hasSavedJoin: boolean, addedAt: number | undefined): boolean {
  return !hasSavedJoin || addedAt !== undefined;
}

export interface JoinState {
  readonly own: OwnStatus;
  readonly incarnation: string;
  /** Undefined if the join was finished in an earlier run: the node then accepts the role that it has. */
  readonly wanted: JoinSuffrage | undefined;
  /** `--auto-join` asks for a vote at every start, so it also resumes a join of which the volume has no record. */
  readonly resumesUnsavedJoin: boolean;
  /** Any configuration after this index that omits the node has removed it. */
  readonly addedAt: number | undefined;
}

/**
 * - `removed`: the directory was a member, and no longer is.
 * - `replaced`: the member with this id has another directory.
 * - `outdated`: the directory lacks votes or entries of the member that it stands for.
 */
export type Obstacle =
  { readonly type: 'removed' | 'outdated' } | { readonly type: 'replaced'; readonly member: MemberStatus };

export type JoinStep = { readonly type: 'done' | 'request'; readonly suffrage: JoinSuffrage } | Wait | Obstacle;

const WAIT_FOR_CHANGE: Wait = { type: 'wait', reason: 'it is waiting for a membership change to finish' };

/**
 * A node is added as a learner, and promoted in a second request. The leader would roll back a single request if the
 * node stalled, and the node could not tell that from a removal.
 */
export function decideJoinStep(state: JoinState, leader: MembershipView): JoinStep {
  const { own, incarnation, wanted, resumesUnsavedJoin, addedAt } = state;
  const { index, phase } = leader.configuration;
  const member = findMember(leader, own.id);
  if (member === undefined) {
    if (phase !== 'stable') return WAIT_FOR_CHANGE;
    const listedAt = own.isMember === true ? own.configuration.index : addedAt;
    const isRemoved = wanted === undefined || own.isOutdated || index > (listedAt ?? index);
    return isRemoved ? { type: 'removed' } : { type: 'request', suffrage: 'learner' };
  }
  if ((member.incarnation ?? incarnation) !== incarnation) return { type: 'replaced', member };
  if (own.isOutdated) return { type: 'outdated' };
  if (own.isMember === true && member.part === 'voter' && phase !== 'new') return { type: 'done', suffrage: 'voter' };
  // Until the node has the leader's configuration, its log may describe an earlier node with the same id.
  if (own.configuration.index !== index || own.lastApplied < index)
    return { type: 'wait', reason: 'it is copying the log from the leader' };
  if (own.isMember !== true) return { type: 'outdated' };
  const origins = [member.origin, findMember(own, own.id)?.origin];
  const wantsVote =
    wanted === undefined ? resumesUnsavedJoin && origins.every((origin) => origin === 'added') : wanted === 'voter';
  if (member.part === 'learner' && (!wantsVote || origins.includes('demoted')))
    return { type: 'done', suffrage: 'learner' };
  return phase === 'stable' ? { type: 'request', suffrage: 'voter' } : WAIT_FOR_CHANGE;
}

/**
 * Chooses the role in which a new directory replaces `member`. A learner's replacement stays a learner, unless the
 * `saved` join or the leader shows that the learner was on its way to the `requested` role.
 */
export function chooseRejoinSuffrage(
  member: MemberStatus | undefined,
  saved: JoinOptions['part'] | undefined,
  requested: JoinOptions['part'] | undefined,
): JoinOptions['part'] {
  if (member === undefined) return saved ?? requested ?? 'voter';
  if (member.part !== 'learner') return 'voter';
  const wanted = saved ?? (member.origin === 'added' ? requested : undefined);
  return wanted === 'voter' && member.origin !== 'demoted' ? 'voter' : 'learner';
}

export function findMember({ members }: MembershipView, id: string): MemberStatus | undefined {
  return members.find((member) => member.id === id);
}
