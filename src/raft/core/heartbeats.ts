// Heartbeats (§5.2) keep followers from starting an election, and tell them the commit index. Entries serve as one.
// Without entries to send, there are two kinds:
//
// - An empty append continues at nextIndex, as in the paper. It shows whether the entries before it have arrived, so its
//   response waits for the peer's disk, and it is rejected if it overtakes them.
// - A bare heartbeat continues at matchIndex. It passes the consistency check unless the peer has lost entries, and its
//   response need not wait for the disk. The peer learns no commit beyond matchIndex from it.

import { INDEX_ZERO, type NodeId } from '../model/brands.ts';
import type { Draft } from './draft.ts';
import { countInFlight, maySendAppend } from './in-flight.ts';
import type { PeerProgress, PeerView } from './progress.ts';
import { replicateTo, sendAppendEntries, sendNextEntries } from './replication.ts';
import { mayOvertakeEntry } from './safeguards/overtaking.ts';
import type { CoreView } from './state.ts';

/** Keeps heartbeats to a hung peer from accumulating. Requests with entries are limited separately. */
const HEARTBEATS_IN_FLIGHT_MAX = 2;

/** Sends heartbeats to idle peers, so that they do not start an election (§5.2). */
export function sendDueHeartbeats(draft: Draft): void {
  const { state } = draft;
  for (const [peer, progress] of state.peers) {
    if (state.nowMs >= computeHeartbeatDueMs(state, progress)) sendHeartbeat(draft, peer, progress);
  }
}

/** Heartbeats are less frequent if the peer knows that the whole log is committed and no read is waiting. */
export function computeHeartbeatDueMs({ options, log, clients }: CoreView, progress: PeerView): number {
  const isIdle = progress.knownCommitIndex === log.lastIndex && clients.readRound === null;
  const idleIntervalMs = options.idleHeartbeatMs - progress.roundTripMs;
  return progress.lastSentMs + Math.max(options.heartbeatMs, isIdle ? idleIntervalMs : 0);
}

export function sendHeartbeat(draft: Draft, peer: NodeId, progress: PeerProgress): void {
  const kind = chooseHeartbeat(draft.state, progress);
  if (kind === 'entries') replicateTo(draft, peer, progress);
  if (kind === 'empty-append') sendNextEntries(draft, peer, progress, []);
  if (kind === 'bare') sendBareHeartbeat(draft, peer, progress);
}

function chooseHeartbeat(state: CoreView, progress: PeerView): 'entries' | 'empty-append' | 'bare' | 'none' {
  if (state.nowMs < progress.pausedUntilMs) return 'none';
  const maySendBare = countInFlight(progress, 'heartbeat') < HEARTBEATS_IN_FLIGHT_MAX;
  if (!maySendAppend(state, progress)) return maySendBare ? 'bare' : 'none';
  if (progress.nextIndex <= state.log.lastIndex) return 'entries';
  return maySendBare && isEmptyAppendPointless(state, progress) ? 'bare' : 'empty-append';
}

function isEmptyAppendPointless(state: CoreView, progress: PeerView): boolean {
  const { flights, matchIndex } = progress;
  // One that follows the unacknowledged entries is enough to reveal their loss.
  if ([...flights.values()].some(({ bytes, prevLogIndex }) => bytes === 0 && prevLogIndex > matchIndex)) return true;
  // Safeguard: it might overtake those entries, and has no commit to announce that is worth this risk.
  return state.commitIndex <= matchIndex && mayOvertakeEntry(state, progress, matchIndex + 1, state.nowMs);
}

function sendBareHeartbeat(draft: Draft, peer: NodeId, progress: PeerProgress): void {
  // The term of a compacted entry is unknown, but index 0 matches every log too.
  const prevLogIndex = progress.matchIndex < draft.state.log.baseIndex ? INDEX_ZERO : progress.matchIndex;
  sendAppendEntries(draft, peer, progress, prevLogIndex, [], 'heartbeat');
}

/** Sends an early heartbeat to each responsive peer that has not been sent the commit index yet. */
export function announceCommit(draft: Draft): void {
  if (draft.state.role !== 'leader') return;
  for (const [peer, progress] of draft.state.peers) announceCommitTo(draft, peer, progress);
}

export function announceCommitTo(draft: Draft, peer: NodeId, progress: PeerProgress): void {
  const { commitIndex } = draft.state;
  if (progress.mode === 'probe' || progress.knownCommitIndex >= commitIndex) return;
  const isInFlight = [...progress.flights.values()].some(({ leaderCommit }) => leaderCommit >= commitIndex);
  if (!isInFlight) sendHeartbeat(draft, peer, progress);
}

/** Sends an early heartbeat to every peer, to learn which of them are alive now. */
export function sendHeartbeats(draft: Draft): void {
  if (draft.state.role !== 'leader') return;
  for (const [peer, progress] of draft.state.peers) sendHeartbeat(draft, peer, progress);
}
