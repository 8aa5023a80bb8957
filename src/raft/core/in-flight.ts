// The leader's requests that await a response (`progress.flights`): how many a peer may have, and what happens if one
// is lost. The paper only says that the leader retries.

import { assert } from '../../lib/assert.ts';
import { computeTransferTimeoutMs } from '../../lib/limits.ts';
import { logIndex, type NodeId } from '../model/brands.ts';
import type { Draft } from './draft.ts';
import type { InFlightRequest, PeerProgress, PeerView } from './progress.ts';
import { captureDeliveryBaseline, computeSendableBytes, restartFlowMeasurement } from './safeguards/flow-control.ts';
import { recordLostRequest } from './safeguards/sick-leader.ts';
import { allocateRequestId, type CoreState, type CoreView } from './state.ts';

/** Whether no log read is pending, no retry delay is running, and the in-flight limits allow a request. */
export function maySendAppend(state: CoreView, progress: PeerView): boolean {
  if (progress.readingSinceMs !== null || state.nowMs < progress.pausedUntilMs) return false;
  const inFlightMax = progress.mode === 'probe' ? 1 : state.options.appendsInFlightMax;
  return countInFlight(progress, 'append') < inFlightMax && computeRequestBytesMax(state, progress) > 0;
}

export function computeRequestBytesMax({ options }: CoreView, { flights, flow }: PeerView): number {
  return Math.min(options.limits.appendBytesMax, computeSendableBytes(flow, flights.values()));
}

export function countInFlight(progress: PeerView, purpose: 'append' | 'heartbeat'): number {
  let count = 0;
  for (const request of progress.flights.values()) if (request.isHeartbeat === (purpose === 'heartbeat')) count++;
  return count;
}

/** Records a request that leaves now, and returns its id. */
export function trackRequest(
  state: CoreState,
  progress: PeerProgress,
  request: Omit<InFlightRequest, 'sentAtMs' | 'delivered'>,
): number {
  const requestId = allocateRequestId(state);
  const delivered = captureDeliveryBaseline(progress.flow, progress.flights.values(), state.nowMs);
  progress.flights.set(requestId, { sentAtMs: state.nowMs, delivered, ...request });
  progress.lastSentMs = state.nowMs;
  return requestId;
}

/** Drops requests that timed out, which frees their in-flight slots. */
export function expireInFlightRequests(draft: Draft): void {
  const { state } = draft;
  for (const progress of state.peers.values()) {
    let queuedBytes = 0;
    for (const [requestId, request] of progress.flights) {
      // A request queues behind earlier ones, so its timeout also allows for their bytes.
      queuedBytes += request.bytes;
      if (state.nowMs - request.sentAtMs < computeTransferTimeoutMs(state.options.requestTimeoutMs, queuedBytes))
        continue;
      progress.flights.delete(requestId);
      rewindProgress(state, progress, request);
    }
  }
}

/** Handles a request that the transport could not deliver, or that got no response. */
export function receiveLostRequest(draft: Draft, peer: NodeId, requestId: number): void {
  const progress = draft.state.peers.get(peer);
  const request = progress?.flights.get(requestId);
  if (progress === undefined || request === undefined) return;
  progress.flights.delete(requestId);
  recordLostRequest(draft.state, progress, request);
  retryLater(draft.state, progress, request);
}

/** Schedules a failed request to be resent after a heartbeat interval. An immediate retry would probably fail again. */
export function retryLater(state: CoreState, progress: PeerProgress, request: InFlightRequest): void {
  rewindProgress(state, progress, request);
  progress.pausedUntilMs = state.nowMs + state.options.heartbeatMs;
}

/** Moves nextIndex back to the first entry of a failed request, and returns the peer to `probe` mode. */
function rewindProgress(state: CoreState, progress: PeerProgress, request: InFlightRequest): void {
  progress.roundTripMs = Number.POSITIVE_INFINITY;
  if (request.isHeartbeat) return;
  restartFlowMeasurement(progress.flow, state.nowMs);
  progress.mode = 'probe';
  progress.nextIndex = logIndex(
    Math.max(progress.matchIndex + 1, Math.min(progress.nextIndex, request.prevLogIndex + 1)),
  );
  assert(progress.nextIndex <= state.log.lastIndex + 1, 'A peer was sent entries beyond the end of the log');
}

/** Drops all in-flight requests but bare heartbeats. The peer will reject them too, which adds no information. */
export function dropInFlightAppends(progress: PeerProgress): void {
  for (const [requestId, request] of progress.flights) if (!request.isHeartbeat) progress.flights.delete(requestId);
}
