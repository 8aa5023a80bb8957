import { gaugeOf, type Reading } from './metrics.ts';

/** A leader and its followers exchange heartbeats ten times a second by default. */
const HEARTBEATS_MS = 900;

/** On each connection, etcd sends a message of 30 bytes in this time, whatever else there is to send. */
const KEEP_ALIVE_MS = 5_000 / 3;
const KEEP_ALIVE_BYTES = 30;

/** A member keeps two connections to each peer for what that peer sends. */
const CONNECTIONS = 2;

/** How late such a message, or a reading, may be. */
const LATE_MS = 150;

/** Readings with this time between them show whether a member still gets something from each peer. */
export const KEEP_ALIVES_MS = 2 * KEEP_ALIVE_MS + 2 * LATE_MS;

const RECEIVED = 'etcd_network_peer_received_bytes_total';

/**
 * Whether a member has got messages from a peer since an earlier reading. `etcd_network_active_peers` does not tell: it stays 1
 * if the machine of the peer loses its power. Null if that is not known, also because the two need not exchange any.
 */
export function hasHeard(readings: readonly Reading[], peer: string, leader: string | null): boolean | null {
  const growth = receivedFrom(readings, peer, HEARTBEATS_MS);
  if (growth === null || growth.bytes > 0) return growth && true;
  const hasLed = [growth.before, growth.now].every(
    ({ metrics }) => gaugeOf(metrics, 'etcd_server_is_leader') === 1,
  );
  return hasLed || peer === leader ? false : null;
}

/**
 * Whether a member gets less than its peers send, whose readings these are. Followers have no other traffic with each other.
 * Unknown, so false, while a peer has not run for long enough.
 */
export function lacksPeers(readings: readonly Reading[], peers: readonly (readonly Reading[])[]): boolean {
  const growth = receivedFrom(readings, '0', KEEP_ALIVES_MS - LATE_MS);
  if (growth === null || !peers.every((each) => hasRunSince(each, growth.before.atMs))) return false;
  const times = Math.floor((growth.now.atMs - growth.before.atMs - LATE_MS) / KEEP_ALIVE_MS);
  return growth.bytes < KEEP_ALIVE_BYTES * (CONNECTIONS * peers.length * times - 1);
}

/** Whether not even the messages that keep connections open reach a member. False if that is not known. */
export function getsNothing(readings: readonly Reading[]): boolean {
  return receivedFrom(readings, '0', KEEP_ALIVE_MS + LATE_MS)?.bytes === 0;
}

/** A member that does not answer loses its readings, and a restart changes the time of its start. */
function hasRunSince(readings: readonly Reading[], sinceMs: number): boolean {
  const first = readings.findLast(({ atMs }) => atMs <= sinceMs + 500);
  const [from, to] = [first, readings.at(-1)].map((each) =>
    gaugeOf(each?.metrics, 'process_start_time_seconds'),
  );
  return first !== undefined && from === to;
}

/** What has come from a peer since the last reading that is old enough. Null if there is none, or after a restart. */
function receivedFrom(readings: readonly Reading[], peer: string, ageMs: number) {
  const now = readings.at(-1);
  const before = readings.findLast(({ atMs }) => now !== undefined && now.atMs - atMs >= ageMs);
  if (now === undefined || before === undefined || !now.metrics.has(RECEIVED)) return null;
  const [from, to] = [before, now].map(
    ({ metrics }) => metrics.get(RECEIVED)?.find(({ labels }) => labels.From === peer)?.value ?? 0,
  );
  const bytes = (to ?? 0) - (from ?? 0);
  return bytes < 0 ? null : { before, now, bytes };
}
