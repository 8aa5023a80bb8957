import { logIndex, type NodeId } from '../model/brands.ts';
import type { Member } from '../model/configuration.ts';
import type { CatchUp } from './change-state.ts';
import { isHeard } from './peers.ts';
import type { CoreState } from './state.ts';

/** A learner that makes no progress for this many election timeouts has failed. */
const STALLED_TIMEOUTS = 20;

/** A learner that is still slower than the log grows after this many rounds has failed. */
const ROUNDS_MAX = 10;

export type CatchUpProgress =
  | { readonly type: 'under-way' }
  | { readonly type: 'done' }
  | { readonly type: 'failed'; readonly behind: readonly NodeId[] };

/** Tracks how far all new voters have caught up. It is done when all of them are, and fails if one of them does. */
export function followCatchUp(
  state: CoreState,
  catchUps: Map<NodeId, CatchUp>,
  newcomers: readonly Member[],
): CatchUpProgress {
  const behind: NodeId[] = [];
  let isUnderWay = false;
  for (const { id } of newcomers) {
    const catchUp = catchUps.get(id) ?? begin(state);
    catchUps.set(id, catchUp);
    const verdict = catchUp.isDone ? 'done' : followOne(state, catchUp, id);
    catchUp.isDone = verdict === 'done';
    if (catchUp.isDone && isHeard(state, id)) catchUp.progressMs = state.nowMs;
    if (verdict === 'failed') behind.push(id);
    if (verdict === 'under-way') isUnderWay = true;
  }
  if (behind.length > 0) return { type: 'failed', behind };
  return { type: isUnderWay ? 'under-way' : 'done' };
}

function followOne(state: CoreState, catchUp: CatchUp, id: NodeId): CatchUpProgress['type'] {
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
  if (catchUp.round >= ROUNDS_MAX) return 'failed';
  catchUp.round++;
  catchUp.roundBeganMs = state.nowMs;
  catchUp.throughIndex = state.log.lastIndex;
  return matchIndex >= catchUp.throughIndex ? 'done' : 'under-way';
}

export function hasStalled(state: CoreState, { progressMs }: CatchUp): boolean {
  return state.nowMs - progressMs > STALLED_TIMEOUTS * state.options.electionTimeoutMsMax;
}

function begin(state: CoreState): CatchUp {
  return {
    round: 1,
    roundBeganMs: state.nowMs,
    throughIndex: state.log.lastIndex,
    progressMs: state.nowMs,
    matchIndex: logIndex(0),
    isDone: false,
  };
}
