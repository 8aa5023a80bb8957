// Flow control for replication: limits the unacknowledged bytes in flight to a peer, based on the measured throughput
// and round-trip time of its link (docs/internals/decisions/0022-rounds.md).

/** How long data may queue on a short link. Queued data delays heartbeats, and the entries for other peers. */
const TARGET_QUEUE_DELAY_MS = 25;

const LIMIT_BYTES_MIN = 64 * 1024;
const LIMIT_BYTES_MAX = 4 * 1024 * 1024;

/** A request waits until this fraction of the limit is free. Otherwise requests would become ever smaller. */
const REQUEST_FRACTION_MIN = 1 / 4;

/** The shortest interval from which a rate is computed, because clocks are imprecise. */
const SAMPLE_INTERVAL_MS_MIN = 0.1;

/** Network conditions change, so the measurement restarts. The limit then needs about ten round trips to recover. */
const MEASUREMENT_ROUND_TRIPS = 100;
const MEASUREMENT_MS_MIN = 10_000;
const MEASUREMENT_MS_MAX = 30_000;

/**
 * The flow control state of one peer. The limit is the throughput times the sum of the shortest round trip and
 * `computeQueueDelayMs`. The highest measured throughput is used, because it reflects the link: a slow disk or CPU
 * lowers only some of the samples.
 */
export interface FlowControl {
  /** The maximum number of unacknowledged bytes of entries and snapshots. */
  limitBytes: number;
  /** The total bytes that the peer has acknowledged. */
  deliveredBytes: number;
  /** When the peer last acknowledged data. */
  deliveredAtMs: number;
  /** When the current measurement started. */
  measuredSinceMs: number;
  /** The shortest round-trip time of the current measurement. */
  minRoundTripMs: number;
  /** The highest throughput of the current measurement. */
  bytesPerMs: number;
  /** The longest round trip of a bare heartbeat in the current measurement; null if there was none. */
  maxHeartbeatMs: number | null;
}

interface SentRequest {
  readonly bytes: number;
  readonly sentAtMs: number;
  readonly delivered: DeliveryBaseline;
  readonly isHeartbeat: boolean;
}

/**
 * The starting point of a throughput sample, captured when a request is sent. The sample is the bytes acknowledged
 * beyond `bytes` when the response arrives, divided by the time since `sinceMs`.
 */
export interface DeliveryBaseline {
  readonly bytes: number;
  readonly sinceMs: number;
}

export function createFlowControl(): FlowControl {
  return {
    limitBytes: LIMIT_BYTES_MIN,
    deliveredBytes: 0,
    deliveredAtMs: 0,
    measuredSinceMs: Number.NEGATIVE_INFINITY,
    minRoundTripMs: Number.POSITIVE_INFINITY,
    bytesPerMs: 0,
    maxHeartbeatMs: null,
  };
}

/** Returns the maximum size of the next request to a peer, in bytes; 0 if the request must wait. */
export function computeSendableBytes(
  { limitBytes }: FlowControl,
  inFlightRequests: Iterable<Pick<SentRequest, 'bytes'>>,
): number {
  let freeBytes = limitBytes;
  for (const { bytes } of inFlightRequests) freeBytes -= bytes;
  return freeBytes < REQUEST_FRACTION_MIN * limitBytes ? 0 : freeBytes;
}

export function captureDeliveryBaseline(
  flow: FlowControl,
  inFlightRequests: Iterable<Pick<SentRequest, 'bytes'>>,
  nowMs: number,
): DeliveryBaseline {
  const hasDataInFlight = [...inFlightRequests].some(({ bytes }) => bytes > 0);
  return { bytes: flow.deliveredBytes, sinceMs: hasDataInFlight ? flow.deliveredAtMs : nowMs };
}

/** Drops the limit to its minimum, so that the next responses show the network's latency without queueing. */
export function restartFlowMeasurement(flow: FlowControl, nowMs: number): void {
  const { deliveredBytes, deliveredAtMs } = flow;
  Object.assign(flow, createFlowControl(), { deliveredBytes, deliveredAtMs, measuredSinceMs: nowMs });
}

/** Updates the measurement and the limit after a peer has responded to a request. */
export function updateFlowControl(
  flow: FlowControl,
  request: SentRequest,
  nowMs: number,
  electionTimeoutMs: number,
): void {
  const { bytes, sentAtMs, delivered, isHeartbeat } = request;
  if (isHeartbeat) flow.maxHeartbeatMs = Math.max(flow.maxHeartbeatMs ?? 0, nowMs - sentAtMs);
  // Heartbeats do not wait for the disk, so their timing does not apply to entries.
  if (bytes === 0) return;
  flow.deliveredBytes += bytes;
  flow.deliveredAtMs = nowMs;
  const periodMs = Math.max(MEASUREMENT_MS_MIN, MEASUREMENT_ROUND_TRIPS * flow.minRoundTripMs);
  if (nowMs - flow.measuredSinceMs > Math.min(MEASUREMENT_MS_MAX, periodMs)) {
    restartFlowMeasurement(flow, nowMs);
    return;
  }
  if (sentAtMs < flow.measuredSinceMs) return;
  flow.minRoundTripMs = Math.min(flow.minRoundTripMs, nowMs - sentAtMs);
  const sampleBytesPerMs =
    (flow.deliveredBytes - delivered.bytes) /
    Math.max(SAMPLE_INTERVAL_MS_MIN, nowMs - Math.min(sentAtMs, delivered.sinceMs));
  flow.bytesPerMs = Math.max(flow.bytesPerMs, sampleBytesPerMs);
  const queueMs = computeQueueDelayMs(flow, electionTimeoutMs - (nowMs - sentAtMs));
  const capacityBytes = flow.bytesPerMs * (flow.minRoundTripMs + queueMs);
  flow.limitBytes = Math.round(Math.min(LIMIT_BYTES_MAX, Math.max(LIMIT_BYTES_MIN, capacityBytes)));
}

/** Returns how long data may queue. `spareMs` is the election timeout minus the latest round trip. */
function computeQueueDelayMs({ minRoundTripMs, maxHeartbeatMs }: FlowControl, spareMs: number): number {
  // While heartbeats are prompt, the data waits for the disk and not on the link. One sync can then take more of it.
  const isLinkIdle = maxHeartbeatMs !== null && maxHeartbeatMs < TARGET_QUEUE_DELAY_MS;
  if (isLinkIdle) return Math.max(TARGET_QUEUE_DELAY_MS, 2 * minRoundTripMs);
  // The measured rate grows only if the queue has room for another request (`REQUEST_FRACTION_MIN`), so a long link
  // gets almost a second round trip. On a slow link, that data does queue, and heartbeats must still arrive in time.
  return Math.max(TARGET_QUEUE_DELAY_MS, Math.min(minRoundTripMs - TARGET_QUEUE_DELAY_MS, spareMs));
}
