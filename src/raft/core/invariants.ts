import { assert } from '../../lib/assert.ts';
import type { Draft } from './draft.ts';
import type { CoreState } from './state.ts';

/**
 * Checks the rules of figures 2 and 3 that one step could break. They depend on no peer, so only a bug can violate
 * them. The node then stops before it has stored or sent anything of that step.
 */
export function assertInvariants(
  before: Pick<CoreState, 'currentTerm' | 'votedFor' | 'commitIndex'>,
  { state, truncateFrom, snapshot }: Draft,
): void {
  const { currentTerm, votedFor, commitIndex } = state;
  assert(currentTerm >= before.currentTerm, 'The term fell (from, to):', before.currentTerm, currentTerm);
  assert(commitIndex >= before.commitIndex, 'The commit index fell (from, to):', before.commitIndex, commitIndex);
  const keepsVote = before.votedFor === null || votedFor === before.votedFor;
  assert(keepsVote || currentTerm > before.currentTerm, 'The vote changed within term', currentTerm);
  const keepsLog = truncateFrom === undefined && snapshot === undefined;
  assert(keepsLog || state.role !== 'leader', 'The leader truncated its log in term', currentTerm);
}
