// The load generator behind `raft bench`: sends reads and writes to the leader, and measures throughput and latency.

import { connect, type Socket } from 'node:net';
import { createHistogram, type RecordableHistogram } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectSecurely } from 'node:tls';
import { NodeProbe } from '../../client/node-probe.ts';
import { getVoterSets } from '../../client/protocol/leadership.ts';
import { getHttpStatus, RaftError, toRaftError } from '../../lib/errors.ts';
import { REQUEST_TIMEOUT_MS } from '../../lib/limits.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { parseErrorBody } from '../../net/http/error-body.ts';
import { STATUS_CODES } from '../../net/http/node-http.ts';
import { HEADERS, PATHS } from '../../net/http/paths.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import { getQuorumSize } from '../../raft/model/configuration.ts';
import { GapMeter } from './gap-meter.ts';
import { type LeaderTracker, SEARCH_POLL_MS } from './leader-tracker.ts';

export interface BenchmarkOptions {
  /** The base URL of the node that receives the first requests. */
  readonly url: string;
  readonly credentials: Credentials | undefined;
  readonly connections: number;
  readonly durationMs: number;
  readonly valueBytes: number;
  /** The number of distinct keys. Requests use them round-robin. */
  readonly keys: number;
  /** The fraction of requests that are linearizable reads, from 0 to 1. */
  readonly readShare: number;
  /**
   * The target request rate. If no connection is free, a request waits, and the wait counts towards its latency. If
   * undefined, each connection sends its next request as soon as it has a response.
   */
  readonly ratePerSecond: number | undefined;
}

export interface BenchmarkResult {
  readonly writes: number;
  readonly reads: number;
  /** The number of error responses, by HTTP status. Status 0 means that the connection closed. */
  readonly errors: Readonly<Record<string, number>>;
  /** The length of the run, without `finalGapMs`. */
  readonly seconds: number;
  /** The longest time in which requests waited or failed, and none succeeded. */
  readonly longestGapMs: number;
  /** How long the cluster had been unavailable when the run ended; null if it was available. */
  readonly finalGapMs: number | null;
  readonly latency: LatencySummary;
  /** The non-empty latency buckets. Counts are not cumulative. */
  readonly histogram: readonly { readonly upToMs: number; readonly count: number }[];
}

export interface LatencySummary {
  readonly p50Ms: number;
  readonly p90Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

/** The theoretical write rate of a single connection, and the median latencies that limit it. */
export interface SingleConnectionLimit {
  /** The rate if each write takes `roundTripMs` (client to leader and back) plus `majorityMs`. */
  readonly writesPerSecond: number;
  readonly roundTripMs: number;
  /** The time until a majority of voters has an entry on disk, including the leader's round trips to followers. */
  readonly majorityMs: number;
}

const MICROSECONDS_PER_MS = 1_000;
/** How long `measureSingleConnectionLimit` sends writes. */
export const LIMIT_MEASUREMENT_MS = 3_000;
const STATUS_TIMEOUT_MS = 1_000;

/** The upper bounds of the histogram buckets: 1, 2 and 5 times each power of ten, from 0.1 ms to 50 s. */
const BUCKET_BOUNDS_MS: readonly number[] = [-1, 0, 1, 2, 3, 4].flatMap((power) =>
  [1, 2, 5].map((factor) => Number(`${factor}e${power}`)),
);
const ROUND_TRIP_SAMPLES = 500;
/** A closed connection, and the responses of a node or a proxy that cannot reach a leader. */
const UNAVAILABLE_STATUSES: readonly number[] = [0, 421, 502, 503, 504];

/**
 * Sends requests for `durationMs` and measures their latency. Without a `tracker`, a closed connection is not replaced.
 * Throws `unreachable` if no request succeeds, and `not-permitted` if the client lacks permission.
 */
export async function runBenchmark(
  options: BenchmarkOptions,
  onSuccess?: () => void,
  tracker?: LeaderTracker,
): Promise<BenchmarkResult> {
  const { url, credentials, connections, durationMs, ratePerSecond } = options;
  const latencies = createHistogram();
  const counts = { writes: 0, reads: 0 };
  const buckets = BUCKET_BOUNDS_MS.map((upToMs) => ({ upToMs, count: 0 }));
  const errors: Record<string, number> = {};
  const startedAtMs = performance.now();
  const endsAtMs = startedAtMs + durationMs;
  let nextSequence = 0;
  const gaps = new GapMeter();
  const stopController = new AbortController();
  const isOver = (atMs: number) => atMs >= endsAtMs || stopController.signal.aborted;
  const sendRequests = async (firstConnection: LoadConnection, position: number): Promise<void> => {
    let connection = firstConnection;
    for (;;) {
      while (tracker?.isLost && !isOver(performance.now())) await sleep(SEARCH_POLL_MS);
      const sequence = nextSequence++;
      const scheduledAtMs =
        ratePerSecond === undefined ? performance.now() : startedAtMs + (sequence * 1000) / ratePerSecond;
      if (scheduledAtMs >= endsAtMs) return;
      const waitMs = scheduledAtMs - performance.now();
      if (waitMs > 0) await sleep(waitMs);
      const sentAtMs = performance.now();
      if (isOver(sentAtMs)) return;
      if (tracker !== undefined && (connection.url !== tracker.url || connection.isClosed)) {
        connection.close();
        connection = new LoadConnection(tracker.url, credentials, tracker.status.clusterId);
        openConnections[position] = connection;
      }
      gaps.recordRequest(sentAtMs);
      const isRead = isReadRequest(sequence, options.readShare);
      const path = isRead ? PATHS.query : PATHS.command;
      const status = await connection.post(path, buildRequestBody(sequence, isRead, options));
      const answeredAtMs = performance.now();
      const tookMs = answeredAtMs - scheduledAtMs;
      const permissionError = status === getHttpStatus('not-permitted') ? connection.lastError : undefined;
      if (permissionError !== undefined) throw permissionError;
      if (status !== 200) {
        errors[status] = (errors[status] ?? 0) + 1;
        // An overloaded leader is still the leader, and a pause would lower the load.
        const isUnavailable = UNAVAILABLE_STATUSES.includes(status) && connection.lastError?.code !== 'too-many';
        gaps.recordFailure(isUnavailable);
        if (isUnavailable && tracker?.url === connection.url) tracker.isLost = true;
        if (status === 0 && tracker === undefined) return;
        continue;
      }
      gaps.recordSuccess(answeredAtMs);
      counts[isRead ? 'reads' : 'writes']++;
      onSuccess?.();
      latencies.record(Math.max(1, Math.round(tookMs * MICROSECONDS_PER_MS)));
      const bucket = buckets.find(({ upToMs }) => tookMs <= upToMs) ?? buckets.at(-1);
      if (bucket !== undefined) bucket.count++;
    }
  };
  const openConnections = Array.from({ length: connections }, () => new LoadConnection(url, credentials));
  const following = tracker?.follow(openConnections, credentials, stopController.signal);
  try {
    await Promise.all(openConnections.map(sendRequests));
  } finally {
    stopController.abort();
    for (const connection of openConnections) connection.close();
    await following;
  }
  const endedAtMs = performance.now();
  const gapSummary = gaps.summarize(endedAtMs);
  const seconds = (endedAtMs - (gapSummary.finalGapMs ?? 0) - startedAtMs) / 1000;
  if (counts.writes + counts.reads === 0) throw createAllFailedError(errors);
  const histogram = buckets.filter(({ count }) => count > 0);
  return {
    ...counts,
    errors,
    seconds,
    ...gapSummary,
    latency: summarizeLatencies(latencies),
    histogram,
  };
}

/**
 * Estimates the highest write rate that a single connection can reach. It writes briefly over one connection, then
 * uses the leader's latency statistics. Call it after the benchmark: a node that has just started is slow until the
 * JIT has compiled its code. Returns null if the writes fail or the statistics are unavailable.
 */
export async function measureSingleConnectionLimit(
  options: BenchmarkOptions,
  onSuccess?: () => void,
): Promise<SingleConnectionLimit | null> {
  const { url, credentials } = options;
  const writeOnlyOptions = { ...options, readShare: 0, ratePerSecond: undefined };
  const singleConnectionOptions = { ...writeOnlyOptions, connections: 1, durationMs: LIMIT_MEASUREMENT_MS };
  const writeResult = await runBenchmark(singleConnectionOptions, onSuccess).catch(ignoreWriteFailure);
  if (writeResult === null) return null;
  const roundTripMs = await measureRoundTripMs(url, credentials);
  const nodeProbe = new NodeProbe(credentials);
  const response = await nodeProbe.fetchReport(url, { timeoutMs: STATUS_TIMEOUT_MS });
  nodeProbe.close();
  if (response.type !== 'report') return null;
  const { status, stats } = response.report;
  const getPersistTimeMs = (id: string) =>
    (id === status.id ? stats.latencies.disk.recent : stats.peers.find((peer) => peer.id === id)?.roundTrip)?.p50Ms ??
    Number.POSITIVE_INFINITY;
  // Learners do not count. During a membership change, a write needs a majority of both sets of voters.
  const majorityTimesMs = getVoterSets(status.members).map((voters) => {
    const persistTimesMs = voters.map(({ id }) => getPersistTimeMs(id)).sort((a, b) => a - b);
    return persistTimesMs[getQuorumSize(voters.length) - 1] ?? Number.POSITIVE_INFINITY;
  });
  const majorityMs = Math.max(...majorityTimesMs);
  if (!Number.isFinite(majorityMs)) return null;
  return { writesPerSecond: 1000 / (roundTripMs + majorityMs), roundTripMs, majorityMs };
}

/** Measures the median latency of a stale read, which involves no other node. */
async function measureRoundTripMs(url: string, credentials: Credentials | undefined): Promise<number> {
  const connection = new LoadConnection(url, credentials);
  const samplesMs: number[] = [];
  for (let i = 0; i < ROUND_TRIP_SAMPLES; i++) {
    const startMs = performance.now();
    await connection.post(`${PATHS.query}?consistency=stale`, '{"op":"get","key":"bench/0"}');
    samplesMs.push(performance.now() - startMs);
  }
  connection.close();
  return samplesMs.sort((a, b) => a - b)[ROUND_TRIP_SAMPLES / 2] ?? 0;
}

function ignoreWriteFailure(error: unknown): null {
  // A read-only client can still benchmark reads, so a rejected write is not an error here.
  if (['unreachable', 'not-permitted'].includes(toRaftError(error).code)) return null;
  throw error;
}

function createAllFailedError(errors: BenchmarkResult['errors']): RaftError {
  const statuses = Object.entries(errors).map(([status, count]) => `${count} with ${formatHttpStatus(status)}`);
  return new RaftError('unreachable', `No request succeeded: ${statuses.join(', ') || 'none was answered'}.`, {
    suggestions: [suggest('status')],
  });
}

export function formatHttpStatus(status: string): string {
  return status === '0' ? 'a broken connection' : `status ${status} (${STATUS_CODES[status] ?? 'unknown'})`;
}

/** Spreads the reads evenly among the writes. */
function isReadRequest(sequence: number, readShare: number): boolean {
  return Math.floor((sequence + 1) * readShare) > Math.floor(sequence * readShare);
}

function buildRequestBody(sequence: number, isRead: boolean, { keys, valueBytes }: BenchmarkOptions): string {
  const key = `bench/${sequence % keys}`;
  if (isRead) return JSON.stringify({ op: 'get', key });
  return JSON.stringify({ op: 'put', key, value: String(sequence).padEnd(valueBytes, 'v').slice(0, valueBytes) });
}

function summarizeLatencies(latencies: RecordableHistogram): LatencySummary {
  const getPercentileMs = (percentile: number): number => latencies.percentile(percentile) / MICROSECONDS_PER_MS;
  return {
    p50Ms: getPercentileMs(50),
    p90Ms: getPercentileMs(90),
    p99Ms: getPercentileMs(99),
    maxMs: latencies.max / MICROSECONDS_PER_MS,
  };
}

/** Writes HTTP to a raw socket, because an HTTP client would use as much CPU time as the cluster under test. */
class LoadConnection {
  readonly url: string;
  readonly #socket: Socket;
  readonly #headers: string;
  #responseText = '';
  #resolvePending: ((status: number) => void) | undefined;

  /** With `clusterId`, a node of another cluster that has taken over the address rejects the requests. */
  constructor(url: string, credentials: Credentials | undefined, clusterId?: string) {
    const { protocol, hostname, port, host } = new URL(url);
    this.url = url;
    this.#headers = `Host: ${host}${clusterId === undefined ? '' : `\r\n${HEADERS.clusterId}: ${clusterId}`}`;
    const address = {
      host: hostname.replace(/^\[|\]$/g, ''),
      port: Number(port || (protocol === 'https:' ? 443 : 80)),
    };
    this.#socket = protocol === 'https:' ? connectSecurely({ ...address, ...credentials?.client }) : connect(address);
    this.#socket.setNoDelay().setEncoding('latin1');
    this.#socket.on('data', (text) => this.#receive(String(text)));
    // Every `error` event is followed by `close`, which settles the pending request.
    this.#socket.on('error', () => {});
    this.#socket.on('close', () => this.#settlePending(0));
    // Do not wait forever: the node may be suspended or may have lost power.
    this.#socket.setTimeout(2 * REQUEST_TIMEOUT_MS, () => this.#socket.destroy());
  }

  /** Sends a request and resolves with the HTTP status, or with 0 if the connection has closed. */
  post(path: string, body: string): Promise<number> {
    return new Promise((resolve) => {
      if (this.#socket.destroyed) {
        resolve(0);
        return;
      }
      this.#resolvePending = resolve;
      this.#responseText = '';
      this.#socket.write(
        `POST ${path} HTTP/1.1\r\n${this.#headers}\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
        'latin1',
      );
    });
  }

  get isClosed(): boolean {
    return this.#socket.destroyed;
  }

  get lastError(): RaftError | undefined {
    return parseErrorBody(Buffer.from(this.#responseText.replace(/^.*?\r\n\r\n/s, ''), 'latin1'));
  }

  close(): void {
    this.#socket.destroy();
  }

  #receive(text: string): void {
    this.#responseText += text;
    const headersEnd = this.#responseText.indexOf('\r\n\r\n');
    if (headersEnd === -1) return;
    const contentLength = /\r\ncontent-length: (\d+)\r\n/i.exec(this.#responseText)?.[1] ?? '0';
    if (this.#responseText.length >= headersEnd + 4 + Number(contentLength))
      this.#settlePending(Number(this.#responseText.slice('HTTP/1.1 '.length, 'HTTP/1.1 200'.length)));
  }

  #settlePending(status: number): void {
    const resolve = this.#resolvePending;
    this.#resolvePending = undefined;
    resolve?.(status);
  }
}
