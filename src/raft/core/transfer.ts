import type { LogIndex, NodeId } from '../model/brands.ts';
import { estimateSyncsMs } from './disk-timing.ts';
import type { Draft } from './draft.ts';
import type { TransferRejectReason } from './effects.ts';
import { hasRecentContact } from './peers.ts';
import { appendProposals } from './proposals.ts';
import { getVoterIds, isVoter } from './quorum.ts';
import { replicateTo } from './replication.ts';
import { allocateRequestId, type CoreState, type PeerProgress, type Transfer } from './state.ts';

/** The most syncs in a row: two for the target to catch up, two for its vote, and four for a voter's term and vote. */
const TRANSFER_SYNCS = 8;

/**
 * Starts a leadership transfer (dissertation 3.10): the target receives the rest of the log, then TimeoutNow.
 * Proposals are buffered meanwhile. If the transfer does not succeed in time, this node continues as the leader.
 */
export function receiveTransferRequest(draft: Draft, transferId: number, requestedTarget: NodeId | null): void {
  const { state } = draft;
  if (state.role !== 'leader') return rejectTransfer(draft, transferId, 'not-leader');
  if (state.transfer !== null) return rejectTransfer(draft, transferId, 'transfer-in-progress');
  if (requestedTarget === state.options.id) {
    draft.outcomes.push({ type: 'transferred', transferId, leaderId: requestedTarget });
    return;
  }
  // Require only the committed entries: the log does not grow during a transfer, so the target can catch up.
  const target = requestedTarget ?? findBestTransferTarget(state, state.commitIndex);
  if (target === null || !isVoter(state.configuration, target))
    return rejectTransfer(draft, transferId, 'no-such-voter');
  const deadlineMs =
    state.nowMs + state.options.electionTimeoutMsMax + estimateSyncsMs(state, [target], TRANSFER_SYNCS);
  state.transfer = { transferId, target, deadlineMs, sentMs: null };
  advanceTransfer(draft);
}

/** Sends TimeoutNow once the target has the complete log, and repeats it because it may be lost. */
export function advanceTransfer(draft: Draft): void {
  const { state } = draft;
  const { transfer } = state;
  if (transfer === null || state.role !== 'leader') return;
  const progress = state.peers.get(transfer.target);
  if (progress === undefined) return;
  if (progress.matchIndex < state.log.lastIndex) {
    replicateTo(draft, transfer.target, progress);
    return;
  }
  if (transfer.sentMs !== null && state.nowMs - transfer.sentMs < state.options.heartbeatMs) return;
  transfer.sentMs = state.nowMs;
  sendTimeoutNow(draft, transfer.target);
}

export function tickTransfer(draft: Draft): void {
  const { state } = draft;
  const { transfer } = state;
  if (transfer === null) return;
  if (state.nowMs < transfer.deadlineMs) {
    advanceTransfer(draft);
    return;
  }
  abortTransfer(draft);
  if (state.role === 'leader') appendProposals(draft, takeHeldProposals(state));
}

/** Fails the current transfer, if any. Called when the transfer times out, and when this node wins an election. */
export function abortTransfer(draft: Draft): void {
  const { state } = draft;
  if (state.transfer === null) return;
  rejectTransfer(draft, state.transfer.transferId, 'timed-out');
  state.transfer = null;
}

/** Reports this node's transfer as successful once another node leads, even if that node is not the target. */
export function completeTransfer(draft: Draft, leaderId: NodeId): void {
  const { state } = draft;
  const { transfer } = state;
  if (transfer === null || leaderId === state.options.id) return;
  state.transfer = null;
  draft.outcomes.push({ type: 'transferred', transferId: transfer.transferId, leaderId });
}

/** Proposals buffered during a transfer are in no log, so clients can safely resend them to the new leader. */
export function rejectHeldProposals(draft: Draft): void {
  for (const { proposalId } of takeHeldProposals(draft.state))
    draft.outcomes.push({ type: 'rejected', proposalId, reason: 'not-leader' });
}

/** Sends TimeoutNow when this leader steps down, so that the cluster does not wait for an election timeout. */
export function handOverLeadership(draft: Draft): void {
  const { state } = draft;
  const transferTarget = state.transfer?.target;
  const isStillVoter = transferTarget !== undefined && isVoter(state.configuration, transferTarget);
  const successor = isStillVoter ? transferTarget : findBestTransferTarget(state, state.log.lastIndex);
  if (successor !== null) sendTimeoutNow(draft, successor);
  state.expectsSuccessor = successor !== null;
}

/** Whether this node has no leader because a leadership transfer is in progress. */
export function isAwaitingSuccessor(state: CoreState): boolean {
  return state.leaderId === null && (state.expectsSuccessor || state.transfer !== null);
}

/**
 * Returns the best successor among the voters with recent contact. Of those that have the log up to `requiredIndex`,
 * picks the one with the fewest unapplied entries, which can serve reads soonest. If none has it, picks the one with
 * the longest log.
 */
function findBestTransferTarget(state: CoreState, requiredIndex: LogIndex): NodeId | null {
  let best: { readonly id: NodeId; readonly progress: PeerProgress } | null = null;
  for (const id of getVoterIds(state.configuration)) {
    const progress = state.peers.get(id);
    if (progress === undefined || !hasRecentContact(state, id, state.options.electionTimeoutMsMin)) continue;
    if (best === null || isBetterTarget(progress, best.progress, requiredIndex)) best = { id, progress };
  }
  return best?.id ?? null;
}

function isBetterTarget(progress: PeerProgress, other: PeerProgress, requiredIndex: LogIndex): boolean {
  const areCaughtUp = progress.matchIndex >= requiredIndex && other.matchIndex >= requiredIndex;
  if (areCaughtUp && progress.unapplied !== other.unapplied) return progress.unapplied < other.unapplied;
  return progress.matchIndex > other.matchIndex;
}

function sendTimeoutNow(draft: Draft, to: NodeId): void {
  const { state } = draft;
  const message = { type: 'timeoutNow', term: state.currentTerm, leaderId: state.options.id } as const;
  draft.sendBeforePersist.push({ to, requestId: allocateRequestId(state), message });
}

function takeHeldProposals(state: CoreState): CoreState['heldProposals'] {
  const held = state.heldProposals;
  state.heldProposals = [];
  state.heldProposalBytes = 0;
  return held;
}

function rejectTransfer(draft: Draft, transferId: Transfer['transferId'], reason: TransferRejectReason): void {
  draft.outcomes.push({ type: 'transferRejected', transferId, reason });
}
