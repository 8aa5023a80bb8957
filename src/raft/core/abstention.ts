import type { NodeId } from '../model/brands.ts';
import { hasMajorities } from '../model/configuration.ts';
import { isQuorum } from './configuration.ts';
import type { CoreState } from './state.ts';

/** Whether the node must not vote for a candidate, or for itself, because it may have lost anything. */
export function mustAbstain(state: CoreState, candidate: NodeId): boolean {
  return state.isOutdated || !(isProven(state) || isProvenFor(state, candidate));
}

/** Whether the node has all entries that it has acknowledged. Otherwise it must not lead. */
export function isComplete(state: CoreState): boolean {
  return state.abstainThrough === 0 && !mustAbstain(state, state.options.id);
}

/** Whether a majority of this node's own configuration has found its data complete. */
export function isProven({ provenBy, configuration, options }: CoreState): boolean {
  return provenBy === null || isQuorum(configuration, (id) => id === options.id || provenBy.has(id));
}

/**
 * The same for the configuration of a candidate, in which the vote would count. If this node has missed a change of members,
 * most of those that it knows may be gone.
 */
function isProvenFor({ provenBy, isDoubted, options, log }: CoreState, candidate: NodeId): boolean {
  // It may have an old copy or a new disk, and members that have joined since may never have seen the lost data.
  if (isDoubted || log.lastIndex === 0) return false;
  const voters = provenBy?.get(candidate);
  return (
    voters !== undefined && hasMajorities(voters, (id) => id === options.id || provenBy?.has(id) === true)
  );
}
