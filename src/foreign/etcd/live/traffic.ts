// Infers which etcd members hear from each other, from the counters of bytes received from peers. A reading is one
// scrape of a member's `/metrics`.

import { getGauge, type MetricsReading } from './metrics.ts';

/** Long enough for several heartbeats, which are sent ten times a second by default. */
const HEARTBEAT_WINDOW_MS = 900;

/** etcd sends a keep-alive on each peer connection at this interval, regardless of other traffic. */
const KEEP_ALIVE_INTERVAL_MS = 5_000 / 3;

/**
 * The bytes that a member counts for one keep-alive, by its minor version; more if the sender is older. No metric
 * counts keep-alives or names their sender, so a version that is missing here cannot be judged.
 */
const KEEP_ALIVE_BYTES: Readonly<Record<string, number>> = { '3.4': 30, '3.5': 30, '3.6': 20, '3.7': 2 };

export function findKeepAliveBytes(version: string | null): number | undefined {
  return KEEP_ALIVE_BYTES[/^\d+\.\d+/.exec(version ?? '')?.[0] ?? ''];
}

/** A member receives from each peer on two connections. */
const CONNECTIONS_PER_PEER = 2;

/** How late a keep-alive or a reading may be. */
const JITTER_MS = 150;

/** The time needed between two readings to show whether a member still receives keep-alives from every peer. */
export const KEEP_ALIVE_WINDOW_MS = 2 * KEEP_ALIVE_INTERVAL_MS + 2 * JITTER_MS;

const RECEIVED_BYTES_METRIC = 'etcd_network_peer_received_bytes_total';

/**
 * Whether a member has recently received messages from `peerId`. Null if unknown, as between two followers, which
 * need not exchange any. `etcd_network_active_peers` cannot be used: it stays 1 if the peer's host loses power.
 */
export function hasHeardFromPeer(
  readings: readonly MetricsReading[],
  peerId: string,
  leaderId: string | null,
): boolean | null {
  const received = measureReceivedBytes(readings, peerId, HEARTBEAT_WINDOW_MS);
  // Null without a measurement, and true if any bytes arrived.
  if (received === null || received.bytes > 0) return received && true;
  // No bytes arrived. That proves something only between a leader and its follower.
  const wasLeader = [received.before, received.now].every(
    ({ metrics }) => getGauge(metrics, 'etcd_server_is_leader') === 1,
  );
  return wasLeader || peerId === leaderId ? false : null;
}

/**
 * Whether a member receives fewer keep-alives than its peers send. This reveals a broken link between followers,
 * which exchange nothing else. False unless every peer has been running for the whole measurement.
 */
export function isMissingKeepAlives(
  readings: readonly MetricsReading[],
  peerReadings: readonly (readonly MetricsReading[])[],
  keepAliveBytes: number,
): boolean {
  // etcd counts all keep-alives under the peer id `0`.
  const received = measureReceivedBytes(readings, '0', KEEP_ALIVE_WINDOW_MS - JITTER_MS);
  if (received === null || !peerReadings.every((each) => hasRunSince(each, received.before.atMs))) return false;
  const keepAliveIntervals = Math.floor(
    (received.now.atMs - received.before.atMs - JITTER_MS) / KEEP_ALIVE_INTERVAL_MS,
  );
  // Expect one keep-alive per connection and interval, and tolerate the loss of one.
  return received.bytes < keepAliveBytes * (CONNECTIONS_PER_PEER * peerReadings.length * keepAliveIntervals - 1);
}

/** Whether not even keep-alives reach a member. False if unknown. */
export function hasNoPeerTraffic(readings: readonly MetricsReading[]): boolean {
  return measureReceivedBytes(readings, '0', KEEP_ALIVE_INTERVAL_MS + JITTER_MS)?.bytes === 0;
}

/** Whether a member has been up since `sinceMs`. Its `readings` go back only to the last poll that it failed. */
function hasRunSince(readings: readonly MetricsReading[], sinceMs: number): boolean {
  // Allow 500 ms, because the members are not all scraped at the same instant.
  const readingAtStart = readings.findLast(({ atMs }) => atMs <= sinceMs + 500);
  const [earlierStartTime, latestStartTime] = [readingAtStart, readings.at(-1)].map((each) =>
    getGauge(each?.metrics, 'process_start_time_seconds'),
  );
  return readingAtStart !== undefined && earlierStartTime === latestStartTime;
}

/**
 * Returns the bytes received from `peerId` between the latest reading (`now`) and one at least `minAgeMs` older
 * (`before`). Null without such a reading, or after a restart.
 */
function measureReceivedBytes(readings: readonly MetricsReading[], peerId: string, minAgeMs: number) {
  const now = readings.at(-1);
  const before = readings.findLast(({ atMs }) => now !== undefined && now.atMs - atMs >= minAgeMs);
  if (now === undefined || before === undefined || !now.metrics.has(RECEIVED_BYTES_METRIC)) return null;
  const [earlierBytes, latestBytes] = [before, now].map(
    ({ metrics }) => metrics.get(RECEIVED_BYTES_METRIC)?.find(({ labels }) => labels.From === peerId)?.value ?? 0,
  );
  const bytes = (latestBytes ?? 0) - (earlierBytes ?? 0);
  return bytes < 0 ? null : { before, now, bytes };
}
