import { assert, requirePresent } from '../../lib/assert.ts';
import { transferTimeoutMs } from '../../lib/transfer-time.ts';
import { INDEX_ZERO, type LogIndex, logIndex, type NodeId } from '../model/brands.ts';
import type { Entry } from '../model/entry.ts';
import type { Draft } from './draft.ts';
import { deliveredNow, measureAgain, spareBytes } from './flow.ts';
import { isInWindow, termAt, windowSlice } from './log.ts';
import { isHeard } from './peers.ts';
import { type CoreState, type Flight, type PeerProgress, takeRequestId } from './state.ts';

/**
 * The maximum number of unanswered heartbeats to a peer, in addition to requests with entries. It keeps them from
 * accumulating if a peer hangs.
 */
const HEARTBEATS_IN_FLIGHT_MAX = 2;

const NO_DATA = new Uint8Array(0);

/** Sends each peer the entries that it lacks, within the limit of its unanswered requests. */
export function replicateToAll(draft: Draft): void {
  for (const [peer, progress] of draft.state.peers) replicateTo(draft, peer, progress);
}

/** Sends a peer the entries from nextIndex on, if there are any and another request is allowed. */
export function replicateTo(draft: Draft, peer: NodeId, progress: PeerProgress): void {
  const { state } = draft;
  while (progress.nextIndex <= state.log.lastIndex && mayAppend(state, progress)) {
    if (progress.nextIndex <= state.log.baseIndex) {
      sendSnapshot(draft, peer, progress);
      return;
    }
    if (!isInWindow(state.log, progress.nextIndex)) {
      requestLogRead(draft, peer, progress);
      return;
    }
    const { appendEntriesMax } = state.options.limits;
    const bytesMax = requestBytesMax(state, progress);
    sendAppend(draft, peer, progress, windowSlice(state.log, progress.nextIndex, bytesMax, appendEntriesMax));
  }
}

/** Sends entries from the log store, if the peer still needs them. */
export function replicateRead(draft: Draft, peer: NodeId, entries: readonly Entry[]): void {
  const progress = draft.state.peers.get(peer);
  if (progress === undefined) return;
  progress.readingSinceMs = null;
  const isNext = entries[0]?.index === progress.nextIndex;
  if (isNext && mayAppend(draft.state, progress) && isInLog(draft.state, entries)) {
    sendAppend(draft, peer, progress, entries);
  }
  replicateTo(draft, peer, progress);
}

/**
 * Whether these entries are still in the log. They may have been read before a snapshot replaced them, or before this
 * node lost leadership, had its log truncated, and was elected again. Equal index and term mean equal entries (§5.3:
 * Log Matching).
 */
function isInLog({ log }: CoreState, entries: readonly Entry[]): boolean {
  return entries.every(({ index, term }) => index > log.baseIndex && termAt(log, index) === term);
}

/**
 * Sends a heartbeat to every peer. Any response to a request from now on confirms that this node still leads
 * (dissertation 6.4).
 */
export function confirmLeadership(draft: Draft): void {
  for (const [peer, progress] of draft.state.peers) sendHeartbeat(draft, peer, progress);
}

/** Sends heartbeats to idle peers, so that they do not start an election (§5.2). */
export function sendDueHeartbeats(draft: Draft): void {
  const { state } = draft;
  for (const [peer, progress] of state.peers) {
    if (state.nowMs - progress.lastSentMs >= state.options.heartbeatMs) sendHeartbeat(draft, peer, progress);
  }
}

/** Drops requests that timed out, so that others can be sent. */
export function expireFlights(draft: Draft): void {
  const { state } = draft;
  for (const progress of state.peers.values()) {
    let bytes = 0;
    for (const [requestId, flight] of progress.flights) {
      // It waits behind those that were sent before.
      bytes += flight.bytes;
      if (state.nowMs - flight.sentAtMs < transferTimeoutMs(state.options.requestTimeoutMs, bytes)) continue;
      progress.flights.delete(requestId);
      goBackTo(state, progress, flight);
    }
  }
}

/** Handles a lost request. After a pause of one heartbeat, the leader probes again where the logs match. */
export function receiveLost(draft: Draft, peer: NodeId, requestId: number): void {
  const progress = draft.state.peers.get(peer);
  const flight = progress?.flights.get(requestId);
  if (progress === undefined || flight === undefined) return;
  progress.flights.delete(requestId);
  retryLater(draft.state, progress, flight);
}

/** Sends the content of a failed request again after a heartbeat interval. At once, it would probably fail again. */
export function retryLater(state: CoreState, progress: PeerProgress, flight: Flight): void {
  goBackTo(state, progress, flight);
  progress.pausedUntilMs = state.nowMs + state.options.heartbeatMs;
}

function goBackTo(state: CoreState, progress: PeerProgress, flight: Flight): void {
  if (flight.isHeartbeat) return;
  measureAgain(progress.flow, state.nowMs);
  progress.mode = 'probe';
  progress.nextIndex = logIndex(
    Math.max(progress.matchIndex + 1, Math.min(progress.nextIndex, flight.prevLogIndex + 1)),
  );
  assert(progress.nextIndex <= state.log.lastIndex + 1, 'A peer was sent entries beyond the end of the log');
}

function sendHeartbeat(draft: Draft, peer: NodeId, progress: PeerProgress): void {
  const { state } = draft;
  if (state.nowMs < progress.pausedUntilMs) return;
  if (mayAppend(state, progress)) {
    if (progress.nextIndex <= state.log.lastIndex) replicateTo(draft, peer, progress);
    else sendAppend(draft, peer, progress, []);
    return;
  }
  if (countFlights(progress, 'heartbeat') >= HEARTBEATS_IN_FLIGHT_MAX) return;
  // matchIndex is a safe prevLogIndex, whatever happens to the entries in flight.
  const prevLogIndex = progress.matchIndex < state.log.baseIndex ? INDEX_ZERO : progress.matchIndex;
  sendAppendEntries(draft, peer, progress, prevLogIndex, [], 'heartbeat');
}

/**
 * Sends the next part of the newest snapshot (§7). A peer gets all of that one, even if there is a newer one by then:
 * otherwise a slow peer would begin again and again.
 */
function sendSnapshot(draft: Draft, peer: NodeId, progress: PeerProgress): void {
  const { state } = draft;
  if (progress.snapshot === null || progress.snapshot.index < state.log.baseIndex) {
    const { index, term } = requirePresent(state.snapshot, 'the snapshot that replaces the log');
    // The log is not kept for a peer that is down.
    const progressMs = isHeard(state, peer) ? state.nowMs : Number.NEGATIVE_INFINITY;
    progress.snapshot = { index, term, receivedBytes: 0, progressMs };
  }
  const { index, term, receivedBytes } = progress.snapshot;
  // One part at a time: its answer says which is next.
  progress.mode = 'probe';
  const requestId = takeRequestId(state);
  const dataBytesMax = requestBytesMax(state, progress);
  progress.flights.set(requestId, {
    prevLogIndex: index,
    bytes: dataBytesMax,
    delivered: deliveredNow(progress.flow, progress.flights.values(), state.nowMs),
    lastIndex: index,
    leaderCommit: index,
    sentAtMs: state.nowMs,
    isHeartbeat: false,
    isPrevAcknowledged: false,
  });
  progress.lastSentMs = state.nowMs;
  draft.sendBeforePersist.push({
    to: peer,
    requestId,
    dataBytesMax,
    message: {
      type: 'installSnapshot',
      term: state.currentTerm,
      leaderId: state.options.id,
      lastIncludedIndex: index,
      lastIncludedTerm: term,
      offset: receivedBytes,
      data: NO_DATA,
    },
  });
}

/** Sends entries from nextIndex on. In `replicate` mode, nextIndex advances without waiting for the response. */
function sendAppend(draft: Draft, peer: NodeId, progress: PeerProgress, entries: readonly Entry[]): void {
  const prevLogIndex = logIndex(progress.nextIndex - 1);
  sendAppendEntries(draft, peer, progress, prevLogIndex, entries, 'append');
  if (progress.mode === 'replicate') progress.nextIndex = logIndex(progress.nextIndex + entries.length);
}

function sendAppendEntries(
  draft: Draft,
  peer: NodeId,
  progress: PeerProgress,
  prevLogIndex: LogIndex,
  entries: readonly Entry[],
  purpose: 'append' | 'heartbeat',
): void {
  const { state } = draft;
  const requestId = takeRequestId(state);
  const lastIndex = logIndex(prevLogIndex + entries.length);
  progress.flights.set(requestId, {
    prevLogIndex,
    lastIndex,
    sentAtMs: state.nowMs,
    bytes: bytesOf(entries),
    delivered: deliveredNow(progress.flow, progress.flights.values(), state.nowMs),
    isHeartbeat: purpose === 'heartbeat',
    // The follower commits no further than the last entry that it was sent.
    leaderCommit: logIndex(Math.min(state.commitIndex, lastIndex)),
    isPrevAcknowledged: prevLogIndex <= progress.matchIndex,
  });
  progress.lastSentMs = state.nowMs;
  draft.sendBeforePersist.push({
    to: peer,
    requestId,
    message: {
      type: 'appendEntries',
      term: state.currentTerm,
      leaderId: state.options.id,
      prevLogIndex,
      prevLogTerm: requirePresent(termAt(state.log, prevLogIndex), 'the term at prevLogIndex'),
      entries,
      leaderCommit: state.commitIndex,
    },
  });
}

function mayAppend(state: CoreState, progress: PeerProgress): boolean {
  if (progress.readingSinceMs !== null || state.nowMs < progress.pausedUntilMs) return false;
  const inFlightMax = progress.mode === 'probe' ? 1 : state.options.appendsInFlightMax;
  return countFlights(progress, 'append') < inFlightMax && requestBytesMax(state, progress) > 0;
}

function requestBytesMax({ options }: CoreState, { flights, flow }: PeerProgress): number {
  return Math.min(options.limits.appendBytesMax, spareBytes(flow, flights.values()));
}

function bytesOf(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const { command } of entries) bytes += command.length;
  return bytes;
}

function countFlights(progress: PeerProgress, purpose: 'append' | 'heartbeat'): number {
  let count = 0;
  for (const flight of progress.flights.values())
    if (flight.isHeartbeat === (purpose === 'heartbeat')) count++;
  return count;
}

function requestLogRead(draft: Draft, peer: NodeId, progress: PeerProgress): void {
  const { appendEntriesMax } = draft.state.options.limits;
  progress.readingSinceMs = draft.state.nowMs;
  draft.logReads.push({
    to: peer,
    from: progress.nextIndex,
    bytesMax: requestBytesMax(draft.state, progress),
    entriesMax: appendEntriesMax,
  });
}
