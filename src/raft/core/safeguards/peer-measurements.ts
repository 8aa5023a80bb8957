// What a response tells the leader besides Raft's own answer: how fast the peer is, and the state of its host. Flow
// control, the choice of a successor and the rules for a sick leader depend on it.

import type { AppendEntriesResponse, FollowerResponse } from '../messages.ts';
import type { InFlightRequest, PeerProgress, PeerView } from '../progress.ts';
import type { CoreState, CoreView } from '../state.ts';
import { updateFlowControl } from './flow-control.ts';
import { findOvertakenWrite } from './overtaking.ts';

/** Call it before the response changes the peer's matchIndex or snapshot. */
export function measurePeer(
  state: CoreState,
  progress: PeerProgress,
  requestId: number,
  request: InFlightRequest,
  response: FollowerResponse,
): void {
  const { nowMs, options } = state;
  progress.roundTripMs = nowMs - request.sentAtMs;
  if (request.bytes > 0) progress.losingSinceMs = null;
  const bytes = countDeliveredBytes(response, progress, request);
  updateFlowControl(progress.flow, { ...request, bytes }, nowMs, options.electionTimeoutMsMin);
  if (response.success && request.lastIndex > progress.matchIndex) recordFinishedWrite(state, progress, request);
  if (response.type !== 'appendEntriesResponse') return;
  recordLostFiles(state, progress, requestId, response);
  // A rejection has no report of the host, so the last one still holds.
  if (!response.success) return;
  progress.unapplied = response.unapplied ?? 0;
  progress.unproven = response.unproven;
  progress.spareBytes = response.spareBytes ?? Number.POSITIVE_INFINITY;
}

/** For a snapshot chunk, uses the peer's `receivedBytes`, because the request's `bytes` is only an upper bound. */
function countDeliveredBytes(response: FollowerResponse, { snapshot }: PeerView, { bytes }: InFlightRequest): number {
  if (response.type === 'appendEntriesResponse') return bytes;
  return response.success ? 0 : Math.max(0, response.receivedBytes - (snapshot?.receivedBytes ?? 0));
}

function recordFinishedWrite({ nowMs }: CoreView, progress: PeerProgress, request: InFlightRequest): void {
  const write = request.bytes > 0 ? request : findOvertakenWrite(progress, request);
  if (write !== undefined) progress.lastWrite = { atMs: nowMs, tookMs: nowMs - write.sentAtMs };
  progress.losingSinceMs = null;
  if (progress.snapshot !== null) progress.snapshot.progressMs = nowMs;
}

/** Only the response to a later request shows that lost files are back: others may have been sent before the loss. */
function recordLostFiles(
  { nextRequestId }: CoreView,
  progress: PeerProgress,
  requestId: number,
  response: AppendEntriesResponse,
): void {
  const isLaterRequest = requestId >= (progress.lostFilesRequestId ?? 0);
  if (response.hasLostFiles === true) progress.lostFilesRequestId = nextRequestId;
  else if (response.success && isLaterRequest) progress.lostFilesRequestId = null;
}
