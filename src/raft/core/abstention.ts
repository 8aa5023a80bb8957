import { INDEX_ZERO, type LogIndex, type NodeId } from '../model/brands.ts';
import { hasMajorities } from '../model/configuration.ts';
import { contains, isQuorum } from './configuration.ts';
import type { Draft } from './draft.ts';
import type { Input } from './inputs.ts';
import { becomeFollower } from './roles.ts';
import { type CoreState, hasIncarnation, isMember } from './state.ts';

/**
 * Handles a peer's comparison of this node's data with what it remembers. A node votes only after a majority has found its
 * data complete, and one peer that finds a loss forbids it until the node rejoins (docs/decisions/0017-lost-data.md).
 */
export function receiveComparison(
  draft: Draft,
  { by, finding, voters, asOf }: Extract<Input, { type: 'compared' }>,
): void {
  const { state } = draft;
  if (finding === 'complete') {
    state.provenBy?.set(by, voters ?? state.provenBy.get(by));
    return;
  }
  // A node that waits to be added on its first start cannot be an older copy of anything.
  const canBeCopy = !state.isFirstStart || isMember(state, state.configuration);
  if (state.outdatedBy !== undefined || !(finding === 'outdated' ? canBeCopy : isReplaced(state, asOf)))
    return;
  state.outdatedBy = by;
  draft.hardStateChanged = true;
  draft.events.push({ type: 'outdated', by });
  if (state.role !== 'follower') becomeFollower(draft, state.currentTerm, null, 'outdated');
}

/**
 * Whether a peer that expects another data directory under this id is right. It is not if it has missed the change that added
 * this one, or if this one was never a member. `asOf` is the peer's commit index.
 */
export function isReplaced(state: CoreState, asOf: LogIndex = INDEX_ZERO): boolean {
  const memberAt = findMemberAt(state);
  return memberAt === undefined
    ? contains(state.options.configuration.voters, state.options.id)
    : asOf >= memberAt;
}

/** The index of the latest configuration that names this data directory. An initial member has none. */
export function findMemberAt(state: CoreState): LogIndex | undefined {
  return state.configurations.findLast(({ configuration }) => hasIncarnation(state, configuration))?.index;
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
