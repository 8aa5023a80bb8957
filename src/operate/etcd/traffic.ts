// Infers which etcd members hear from each other, from the counters of bytes received from peers.

import { getGauge, type MetricsReading } from './metrics.ts';

/**
 * A window that contains several heartbeats, which a leader and its followers exchange ten times a second by default.
 */
const HEARTBEAT_WINDOW_MS = 900;

/** etcd sends a 30-byte keep-alive on each peer connection at this interval, regardless of other traffic. */
const KEEP_ALIVE_INTERVAL_MS = 5_000 / 3;
const KEEP_ALIVE_BYTES = 30;

/** A member keeps two connections to each peer for receiving from it. */
const CONNECTIONS_PER_PEER = 2;

/** How late a keep-alive or a reading may be. */
const JITTER_MS = 150;

/** The time needed between two readings to show whether a member still receives keep-alives from every peer. */
export const KEEP_ALIVE_WINDOW_MS = 2 * KEEP_ALIVE_INTERVAL_MS + 2 * JITTER_MS;

const RECEIVED_BYTES_METRIC = 'etcd_network_peer_received_bytes_total';

/**
 * Whether a member has received messages from `peer` since an earlier reading. Null if unknown, as between two
 * followers, which need not exchange any. `etcd_network_active_peers` cannot be used: it stays 1 if the peer's host
 * loses power.
 */
export function hasHeardFromPeer(
  readings: readonly MetricsReading[],
  peer: string,
  leader: string | null,
): boolean | null {
  const growth = measureReceivedBytes(readings, peer, HEARTBEAT_WINDOW_MS);
  if (growth === null || growth.bytes > 0) return growth && true;
  const wasLeader = [growth.before, growth.now].every(
    ({ metrics }) => getGauge(metrics, 'etcd_server_is_leader') === 1,
  );
  return wasLeader || peer === leader ? false : null;
}

/**
 * Whether a member receives fewer keep-alives than its peers send. Followers have no other traffic with each other.
 * False until every peer has run long enough to tell.
 */
export function isMissingKeepAlives(
  readings: readonly MetricsReading[],
  peerReadings: readonly (readonly MetricsReading[])[],
): boolean {
  const growth = measureReceivedBytes(readings, '0', KEEP_ALIVE_WINDOW_MS - JITTER_MS);
  if (growth === null || !peerReadings.every((each) => hasRunSince(each, growth.before.atMs))) return false;
  const intervals = Math.floor((growth.now.atMs - growth.before.atMs - JITTER_MS) / KEEP_ALIVE_INTERVAL_MS);
  return growth.bytes < KEEP_ALIVE_BYTES * (CONNECTIONS_PER_PEER * peerReadings.length * intervals - 1);
}

/** Whether not even keep-alives reach a member. False if unknown. */
export function hasNoPeerTraffic(readings: readonly MetricsReading[]): boolean {
  return measureReceivedBytes(readings, '0', KEEP_ALIVE_INTERVAL_MS + JITTER_MS)?.bytes === 0;
}

/**
 * Whether a member has run continuously since `sinceMs`. An unresponsive member loses its readings, and a restart
 * changes its start time.
 */
function hasRunSince(readings: readonly MetricsReading[], sinceMs: number): boolean {
  const first = readings.findLast(({ atMs }) => atMs <= sinceMs + 500);
  const [from, to] = [first, readings.at(-1)].map((each) =>
    getGauge(each?.metrics, 'process_start_time_seconds'),
  );
  return first !== undefined && from === to;
}

/**
 * Returns the bytes received from `peer` since the newest reading that is at least `ageMs` old. Null if there is no
 * such reading, or after a restart. Keep-alives are counted under peer `0`.
 */
function measureReceivedBytes(readings: readonly MetricsReading[], peer: string, ageMs: number) {
  const now = readings.at(-1);
  const before = readings.findLast(({ atMs }) => now !== undefined && now.atMs - atMs >= ageMs);
  if (now === undefined || before === undefined || !now.metrics.has(RECEIVED_BYTES_METRIC)) return null;
  const [from, to] = [before, now].map(
    ({ metrics }) =>
      metrics.get(RECEIVED_BYTES_METRIC)?.find(({ labels }) => labels.From === peer)?.value ?? 0,
  );
  const bytes = (to ?? 0) - (from ?? 0);
  return bytes < 0 ? null : { before, now, bytes };
}
