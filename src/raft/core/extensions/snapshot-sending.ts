// The leader's side of InstallSnapshot (§7), for a peer that needs entries which the log no longer has.

import { requirePresent } from '../../../lib/assert.ts';
import type { NodeId } from '../../model/brands.ts';
import type { Draft } from '../draft.ts';
import { computeRequestBytesMax, trackRequest } from '../in-flight.ts';
import { hasRecentContact } from '../peers.ts';
import type { PeerProgress, PeerView } from '../progress.ts';
import type { CoreState, CoreView } from '../state.ts';

const NO_DATA = new Uint8Array(0);

export function needsSnapshot({ log, snapshot, options }: CoreView, { nextIndex }: PeerView): boolean {
  return (
    nextIndex <= log.baseIndex || (nextIndex === 1 && snapshot !== null && options.startsPeersFromSnapshot === true)
  );
}

/**
 * Sends the next chunk of a snapshot (§7). The runtime fills in `data`. A transfer that has begun keeps its snapshot
 * even if a newer one is taken: otherwise the transfer to a slow peer would restart forever. At byte 0, it switches to
 * the newest. That is also where a peer returns to if the older file turns out to be damaged or deleted.
 */
export function sendSnapshotChunk(draft: Draft, peer: NodeId, progress: PeerProgress): void {
  const { state } = draft;
  const newest = requirePresent(state.snapshot, 'the snapshot that replaces the log');
  const lowestUsableIndex = progress.snapshot?.receivedBytes === 0 ? newest.index : state.log.baseIndex;
  if (progress.snapshot === null || progress.snapshot.index < lowestUsableIndex) {
    // `progressMs` is when the transfer last advanced. A transfer blocks compaction until it stalls, so a transfer to a
    // peer that is down starts out as stalled.
    const progressMs = hasRecentContact(state, peer) ? state.nowMs : Number.NEGATIVE_INFINITY;
    progress.snapshot = { index: newest.index, term: newest.term, receivedBytes: 0, progressMs };
  }
  const { index, term, receivedBytes } = progress.snapshot;
  // Send one chunk at a time: each response contains the offset of the next.
  progress.mode = 'probe';
  const dataBytesMax = computeRequestBytesMax(state, progress);
  const requestId = trackRequest(state, progress, {
    prevLogIndex: index,
    lastIndex: index,
    bytes: dataBytesMax,
    isHeartbeat: false,
    leaderCommit: index,
    isPrevAcknowledged: false,
  });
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

/** Continues at the offset that the peer reports, or pauses for a heartbeat interval if it made no progress. */
export function advanceSnapshotTransfer(state: CoreState, progress: PeerProgress, receivedBytes: number): void {
  const { snapshot } = progress;
  if (snapshot === null || receivedBytes === snapshot.receivedBytes) {
    progress.pausedUntilMs = state.nowMs + state.options.heartbeatMs;
    return;
  }
  snapshot.receivedBytes = receivedBytes;
  snapshot.progressMs = state.nowMs;
}

/**
 * While `progress.snapshot` is set, compaction retains the entries after that snapshot. It is cleared only when the peer
 * has reached the entries that the leader has in memory. Otherwise it could need one snapshot after another.
 */
export function endSnapshotTransferIfCaughtUp({ log }: CoreView, progress: PeerProgress): void {
  if (progress.nextIndex >= log.windowFirstIndex) progress.snapshot = null;
}
