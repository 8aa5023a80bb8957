import { logIndex, type NodeId } from '../model/brands.ts';
import type { Member } from '../model/configuration.ts';
import type { CatchUp } from './change-state.ts';
import { hasRecentContact } from './peers.ts';
import type { CoreState } from './state.ts';

/** Catch-up fails if a learner makes no progress for this many election timeouts. */
const CATCH_UP_STALL_TIMEOUTS = 20;

/** Catch-up fails after this many rounds: the log grows faster than the learner receives it. */
const CATCH_UP_ROUNDS_MAX = 10;

export type CatchUpProgress =
  | { readonly type: 'under-way' }
  | { readonly type: 'done' }
  | { readonly type: 'failed'; readonly behind: readonly NodeId[] };

/**
 * Updates the catch-up progress of all new voters. Returns `done` when all have caught up, and `failed` if any has
 * failed.
 */
export function trackCatchUps(
  state: CoreState,
  catchUps: Map<NodeId, CatchUp>,
  newVoters: readonly Member[],
): CatchUpProgress {
  const behind: NodeId[] = [];
  let isUnderWay = false;
  for (const { id } of newVoters) {
    const catchUp = catchUps.get(id) ?? createCatchUp(state);
    catchUps.set(id, catchUp);
    const status = catchUp.isDone ? 'done' : advanceCatchUp(state, catchUp, id);
    catchUp.isDone = status === 'done';
    if (catchUp.isDone && hasRecentContact(state, id)) catchUp.progressMs = state.nowMs;
    if (status === 'failed') behind.push(id);
    if (status === 'under-way') isUnderWay = true;
  }
  if (behind.length > 0) return { type: 'failed', behind };
  return { type: isUnderWay ? 'under-way' : 'done' };
}

function advanceCatchUp(state: CoreState, catchUp: CatchUp, id: NodeId): CatchUpProgress['type'] {
  const { matchIndex = logIndex(0), snapshot = null } = state.peers.get(id) ?? {};
  if (matchIndex > catchUp.matchIndex) {
    catchUp.matchIndex = matchIndex;
    catchUp.progressMs = state.nowMs;
  }
  if (snapshot !== null) catchUp.progressMs = Math.max(catchUp.progressMs, snapshot.progressMs);
  if (matchIndex < catchUp.throughIndex) return hasStalled(state, catchUp) ? 'failed' : 'under-way';
  // The last round took less than an election timeout, so the missing entries cannot delay commits for longer than that
  // (dissertation 4.2.1).
  if (state.nowMs - catchUp.roundBeganMs <= state.options.electionTimeoutMsMin) return 'done';
  if (catchUp.round >= CATCH_UP_ROUNDS_MAX) return 'failed';
  catchUp.round++;
  catchUp.roundBeganMs = state.nowMs;
  catchUp.throughIndex = state.log.lastIndex;
  return matchIndex >= catchUp.throughIndex ? 'done' : 'under-way';
}

export function hasStalled(state: CoreState, { progressMs }: CatchUp): boolean {
  return state.nowMs - progressMs > CATCH_UP_STALL_TIMEOUTS * state.options.electionTimeoutMsMax;
}

function createCatchUp(state: CoreState): CatchUp {
  return {
    round: 1,
    roundBeganMs: state.nowMs,
    throughIndex: state.log.lastIndex,
    progressMs: state.nowMs,
    matchIndex: logIndex(0),
    isDone: false,
  };
}
