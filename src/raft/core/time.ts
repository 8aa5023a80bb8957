import { advanceChange } from './change.ts';
import { isQuorum } from './configuration.ts';
import type { Draft } from './draft.ts';
import { campaign } from './election.ts';
import { isHeard, releaseSilent } from './peers.ts';
import { expireFlights, sendDueHeartbeats } from './replication.ts';
import { becomeFollower } from './roles.ts';
import { type CoreState, resetElectionTimer } from './state.ts';
import { expireTransfer, handOver } from './transfer.ts';

/**
 * Handles the passing of time. If more than the minimum election timeout has passed at once, this process was paused.
 * Its knowledge of recent contacts is then out of date.
 */
export function receiveTick(draft: Draft, elapsedMs: number): void {
  const { state } = draft;
  state.nowMs += elapsedMs;
  if (elapsedMs > state.options.electionTimeoutMsMin) resumeAfterPause(state);
  if (state.role === 'leader') {
    leaderTick(draft);
    return;
  }
  expireTransfer(draft);
  if (state.nowMs >= state.electionDeadlineMs) campaign(draft);
}

/**
 * Resets everything that is measured by the clock, so that a pause of this process counts neither as contact with
 * others nor as their silence.
 */
function resumeAfterPause(state: CoreState): void {
  resetElectionTimer(state);
  for (const progress of state.peers.values()) progress.contactMs = null;
  for (const pending of state.pendingPersists) pending.sinceMs = state.nowMs;
  for (const catchUp of state.change?.catchUps.values() ?? []) catchUp.progressMs = state.nowMs;
  state.removalReportedMs = null;
  state.lastLeaderMs = state.nowMs;
  state.quorumGraceUntilMs = state.nowMs + state.options.electionTimeoutMsMin;
}

function leaderTick(draft: Draft): void {
  const { state } = draft;
  if (hasLostQuorum(state)) {
    becomeFollower(draft, state.currentTerm, null, 'quorum-lost');
    return;
  }
  if (isDiskStalled(state)) {
    handOver(draft);
    becomeFollower(draft, state.currentTerm, null, 'disk-stalled');
    return;
  }
  // Only after the checks above: if this node steps down, the proposals that waited for the transfer must not have been
  // appended.
  expireTransfer(draft);
  expireFlights(draft);
  releaseSilent(state);
  advanceChange(draft);
  if (state.role === 'leader') sendDueHeartbeats(draft);
}

/** How long a leader waits for a disk write, in election timeouts. */
const STALLED_TIMEOUTS = 2;

/** The same for a read. A slow one delays only one peer. But a leader with a full queue writes nothing that could stall. */
const STALLED_READ_TIMEOUTS = 10;

/**
 * A leader whose disk hangs could send heartbeats forever without completing any request, so it steps down. It cannot
 * be elected again before its own vote is on that disk.
 */
function isDiskStalled(state: CoreState): boolean {
  const readsBeforeMs = state.nowMs - STALLED_READ_TIMEOUTS * state.options.electionTimeoutMsMax;
  for (const { readingSinceMs } of state.peers.values())
    if (readingSinceMs !== null && readingSinceMs < readsBeforeMs) return true;
  const oldest = state.pendingPersists[0];
  if (oldest === undefined) return false;
  return state.nowMs - oldest.sinceMs > STALLED_TIMEOUTS * state.options.electionTimeoutMsMax;
}

/**
 * A leader steps down if it had no contact with a majority for an election timeout, so that clients can look for
 * another leader (dissertation 6.2).
 */
function hasLostQuorum(state: CoreState): boolean {
  if (state.nowMs < state.quorumGraceUntilMs) return false;
  return !isQuorum(state.configuration, (id) => isHeard(state, id));
}
