import type { NodeId } from '../model/brands.ts';
import { hasMajorities } from '../model/configuration.ts';
import { contains, isQuorum } from './configuration.ts';
import type { Draft } from './draft.ts';
import type { Finding, Input } from './inputs.ts';
import { becomeFollower } from './roles.ts';
import { type CoreState, hasIncarnation, isMember } from './state.ts';

/**
 * Handles a peer's comparison of this node's data with what it remembers. A node votes only after a majority has found its
 * data complete, and one peer that finds a loss forbids it until the node rejoins (docs/decisions/0017-lost-data.md).
 */
export function receiveComparison(
  draft: Draft,
  { by, finding, voters }: Extract<Input, { type: 'compared' }>,
): void {
  const { state } = draft;
  if (finding === 'complete') {
    state.provenBy?.set(by, voters ?? state.provenBy.get(by));
    return;
  }
  if (state.outdatedBy !== undefined || !concernsThisNode(state, finding)) return;
  state.outdatedBy = by;
  draft.hardStateChanged = true;
  draft.events.push({ type: 'outdated', by });
  if (state.role !== 'follower') becomeFollower(draft, state.currentTerm, null, 'outdated');
}

/** A peer that has missed a rejoin takes this node for the earlier one with its id. */
function concernsThisNode(state: CoreState, finding: Exclude<Finding, 'complete'>): boolean {
  // A node that waits to be added on its first start cannot be an older copy of anything.
  if (finding === 'outdated') return !state.isFirstStart || isMember(state, state.configuration);
  // A directory that a configuration names was added as a new member, and owes nothing for an earlier one.
  const wasAdded = state.configurations.some(({ configuration }) => hasIncarnation(state, configuration));
  return !wasAdded && contains(state.options.configuration.voters, state.options.id);
}

/** Whether the node must not vote for a candidate, or for itself, because it may have lost anything. */
export function mustAbstain(state: CoreState, candidate: NodeId): boolean {
  return state.outdatedBy !== undefined || !(isProven(state) || isProvenFor(state, candidate));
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
 * Whether a majority of a candidate's voters has found this node's data complete. If this node has missed a change of
 * members, most of those that it knows may be gone.
 */
function isProvenFor({ provenBy, options, log }: CoreState, candidate: NodeId): boolean {
  // It may have a new disk, and members that have joined since may never have seen the lost data.
  if (log.lastIndex === 0) return false;
  const voters = provenBy?.get(candidate);
  return (
    voters !== undefined && hasMajorities(voters, (id) => id === options.id || provenBy?.has(id) === true)
  );
}
