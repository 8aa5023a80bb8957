// What a configuration says about this node (§6). A member is this node only if it has its data directory too.

import type { NodeId } from '../../model/brands.ts';
import { type Configuration, listAllMembers, type Member } from '../../model/configuration.ts';
import { containsId } from '../quorum.ts';
import type { CoreView } from '../state.ts';

/** Lists the ids of the other voters and learners, sorted. */
export function listOtherMemberIds(state: CoreView): readonly NodeId[] {
  return listAllMembers(state.configuration)
    .map(({ id }) => id)
    .filter((id) => id !== state.options.id);
}

/** Whether this node, with its current data, is a member of a configuration. */
export function isSelfMember(state: CoreView, configuration: Configuration): boolean {
  return listAllMembers(configuration).some((member) => isSelf(state, member));
}

/** Whether a configuration lists this node's incarnation (data directory id). Never true for an initial member. */
export function listsSelfIncarnation({ options }: CoreView, configuration: Configuration): boolean {
  return listAllMembers(configuration).some(
    ({ id, incarnation }) => id === options.id && incarnation === options.incarnation,
  );
}

export function isSelfCurrentVoter(state: CoreView): boolean {
  return isSelfVoter(state, state.configuration);
}

/**
 * Whether this node may start an election. A voter campaigns even if an uncommitted configuration removes it: it may
 * be the only node that can win and commit that configuration (dissertation 4.2.2). For the same reason, a learner
 * may campaign if it blocks a candidate that still counts it as a voter (docs/internals/decisions/0012-membership.md).
 */
export function mayCampaign(state: CoreView): boolean {
  const isEligible = state.membership.mayBeBlockingElection ? isSelfMember : isSelfVoter;
  return state.membership.configurations.some(({ configuration }) => isEligible(state, configuration));
}

function isSelfVoter(state: CoreView, { voters, oldVoters }: Configuration): boolean {
  return [...voters, ...(oldVoters ?? [])].some((member) => isSelf(state, member));
}

/**
 * Whether a member is this node, and not an earlier node with the same id whose data is lost. A member without an
 * incarnation comes from the initial configuration, so it matches only if this node is an initial voter.
 */
function isSelf({ options }: CoreView, { id, incarnation }: Member): boolean {
  if (id !== options.id) return false;
  return incarnation === null ? containsId(options.configuration.voters, id) : incarnation === options.incarnation;
}
