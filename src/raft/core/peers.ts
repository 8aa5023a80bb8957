import { INDEX_ZERO, type LogIndex, logIndex, type NodeId } from '../model/brands.ts';
import { newFlow } from './flow.ts';
import { type CoreState, otherMembers, type PeerProgress } from './state.ts';

/** How long the leader tries to inform a removed peer that does not respond, in election timeouts. */
const REMOVAL_NOTICE_TIMEOUTS = 5;

/** Starts to track the other members. A new leader knows nothing about their logs. */
export function resetPeers(state: CoreState): void {
  state.peers.clear();
  for (const peer of otherMembers(state)) state.peers.set(peer, initialProgress(state));
}

/**
 * Applies the configuration at `index` to the tracked peers: new members start to receive the log, and removed ones
 * receive it up to the entry that removes them.
 */
export function alignPeers(state: CoreState, index: LogIndex): void {
  const members = new Set(otherMembers(state));
  for (const [id, progress] of state.peers) {
    if (members.has(id)) progress.leaving = null;
    else progress.leaving ??= { index, sinceMs: state.nowMs };
  }
  for (const id of members) if (!state.peers.has(id)) state.peers.set(id, initialProgress(state));
}

/** Whether a leader heard from a node within this time, by default an election timeout. It always hears from itself. */
export function isHeard(
  state: CoreState,
  id: NodeId,
  withinMs: number = state.options.electionTimeoutMsMax,
): boolean {
  if (id === state.options.id) return true;
  const contactMs = state.peers.get(id)?.contactMs ?? null;
  return contactMs !== null && state.nowMs - contactMs <= withinMs;
}

/** Stops sending to a removed peer once it knows that its removal is committed. */
export function releaseIfInformed(state: CoreState, peer: NodeId, progress: PeerProgress): void {
  if (progress.leaving !== null && progress.knownCommitIndex >= progress.leaving.index)
    state.peers.delete(peer);
}

/** Stops sending to removed peers that do not respond. They learn of their removal when they ask for votes. */
export function releaseSilent(state: CoreState): void {
  const timeoutMs = REMOVAL_NOTICE_TIMEOUTS * state.options.electionTimeoutMsMax;
  for (const [id, { leaving }] of state.peers) {
    if (leaving === null || leaving.index > state.commitIndex) continue;
    if (state.nowMs - leaving.sinceMs > timeoutMs) state.peers.delete(id);
  }
}

/** nextIndex starts after the leader's last entry, matchIndex at 0 (§5.3). */
function initialProgress(state: CoreState): PeerProgress {
  return {
    nextIndex: logIndex(state.log.lastIndex + 1),
    matchIndex: INDEX_ZERO,
    knownCommitIndex: INDEX_ZERO,
    unapplied: 0,
    spareBytes: Number.POSITIVE_INFINITY,
    mode: 'probe',
    flights: new Map(),
    flow: newFlow(),
    confirmedRequestId: 0,
    contactMs: null,
    lastSentMs: Number.NEGATIVE_INFINITY,
    pausedUntilMs: 0,
    readingSinceMs: null,
    snapshot: null,
    leaving: null,
  };
}
