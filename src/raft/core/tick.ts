// Everything that a clock tick drives: election timeouts, heartbeats, request timeouts, and the leader's checks of
// its quorum and its disk.

import type { Draft } from './draft.ts';
import { campaign } from './election.ts';
import { advanceMembershipChange } from './membership-change.ts';
import { dropUnresponsiveRemovedPeers, hasRecentContact } from './peers.ts';
import { isQuorum } from './quorum.ts';
import { computeHeartbeatDueMs, expireInFlightRequests, sendDueHeartbeats } from './replication.ts';
import { becomeFollower } from './roles.ts';
import { type CoreState, resetElectionTimer } from './state.ts';
import { handOverLeadership, tickTransfer } from './transfer.ts';

/** Advances the clock. A jump of more than the minimum election timeout means that this process was paused. */
export function receiveTick(draft: Draft, elapsedMs: number): void {
  const { state } = draft;
  state.nowMs += elapsedMs;
  if (elapsedMs > state.options.electionTimeoutMsMin) resumeAfterPause(state);
  if (state.role === 'leader') {
    tickLeader(draft);
    return;
  }
  tickTransfer(draft);
  if (state.nowMs >= state.electionDeadlineMs) campaign(draft);
}

/**
 * Returns how long the next tick may wait: half a heartbeat interval, or longer while nothing is in progress, because
 * an idle node spends most of its CPU time on waking up. Any input may shorten the delay.
 */
export function computeTickDelayMs(state: CoreState): number {
  const { options, leaderContactMs, nowMs } = state;
  // Followers tick in step after the same heartbeat. Unless each wakes at its own deadline, they often split the vote.
  const untilElectionMs = state.role === 'leader' ? 0 : state.electionDeadlineMs - nowMs;
  const regularDelayMs = Math.min(options.heartbeatMs / 2, untilElectionMs > 0 ? Math.ceil(untilElectionMs) : Infinity);
  if (state.commitIndex < state.log.lastIndex || state.transfer !== null || state.change !== null)
    return regularDelayMs;
  // An idle follower wakes half an election timeout after it last heard from the leader, so failover is not delayed.
  let dueMs = (state.role === 'leader' ? nowMs : (leaderContactMs ?? -Infinity)) + options.electionTimeoutMsMin / 2;
  if (state.role === 'leader')
    for (const progress of state.peers.values()) dueMs = Math.min(dueMs, computeHeartbeatDueMs(state, progress));
  // Timers may fire a millisecond early.
  return Math.max(regularDelayMs, dueMs - nowMs + 1);
}

/** Resets all timers, so that a pause counts neither as contact with other nodes nor as their failure. */
function resumeAfterPause(state: CoreState): void {
  resetElectionTimer(state);
  for (const progress of state.peers.values()) progress.contactMs = null;
  for (const pendingPersist of state.pendingPersists) pendingPersist.sinceMs = state.nowMs;
  for (const catchUp of state.change?.catchUps.values() ?? []) catchUp.progressMs = state.nowMs;
  state.removalReportedMs = null;
  state.leaderlessSinceMs = state.nowMs;
  state.quorumGraceUntilMs = state.nowMs + state.options.electionTimeoutMsMin;
}

function tickLeader(draft: Draft): void {
  const { state } = draft;
  if (hasLostQuorum(state)) {
    becomeFollower(draft, state.currentTerm, null, 'quorum-lost');
    return;
  }
  if (isDiskStalled(state)) {
    handOverLeadership(draft);
    becomeFollower(draft, state.currentTerm, null, 'disk-stalled');
    return;
  }
  // Keep this after the step-down checks: if a transfer times out, a leader appends the proposals that it held back.
  tickTransfer(draft);
  expireInFlightRequests(draft);
  dropUnresponsiveRemovedPeers(state);
  advanceMembershipChange(draft);
  if (state.role === 'leader') sendDueHeartbeats(draft);
}

/** How long a leader waits for a disk write, in election timeouts. */
const WRITE_STALL_TIMEOUTS = 2;

/**
 * How long a leader waits for a disk read, in election timeouts. This is longer than for a write, because a slow read
 * delays only one peer. Reads are still checked: a leader with a full proposal queue writes nothing, so only a read
 * can reveal that its disk hangs.
 */
const READ_STALL_TIMEOUTS = 10;

/**
 * Whether a disk read or write has been pending for too long. A leader with a hung disk could send heartbeats forever
 * without completing any request, so it steps down. It cannot be reelected until that disk stores its own vote.
 */
function isDiskStalled(state: CoreState): boolean {
  const readCutoffMs = state.nowMs - READ_STALL_TIMEOUTS * state.options.electionTimeoutMsMax;
  for (const { readingSinceMs } of state.peers.values())
    if (readingSinceMs !== null && readingSinceMs < readCutoffMs) return true;
  const oldestWrite = state.pendingPersists[0];
  if (oldestWrite === undefined) return false;
  return state.nowMs - oldestWrite.sinceMs > WRITE_STALL_TIMEOUTS * state.options.electionTimeoutMsMax;
}

/** CheckQuorum: a leader without a majority steps down, so that clients look for another (dissertation 6.2). */
function hasLostQuorum(state: CoreState): boolean {
  if (state.nowMs < state.quorumGraceUntilMs) return false;
  return !isQuorum(state.configuration, (id) => hasRecentContact(state, id));
}
