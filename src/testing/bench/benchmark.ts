import { STATUS_CODES } from 'node:http';
import { createHistogram, type RecordableHistogram } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { NodeProbe } from '../../client/node-probe.ts';
import { getHttpStatus, RaftError, toRaftError } from '../../lib/errors.ts';
import { PATHS } from '../../net/http/paths.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import { getQuorumSize } from '../../raft/model/configuration.ts';
import { LoadConnection } from './load-connection.ts';

export interface BenchmarkOptions {
  /** The base URL of the node that gets all requests. */
  readonly url: string;
  readonly credentials: Credentials | undefined;
  readonly connections: number;
  readonly durationMs: number;
  readonly valueBytes: number;
  /** Keys are chosen in turn. */
  readonly keys: number;
  /** The part of the requests that are linearizable reads, from 0 to 1. */
  readonly readShare: number;
  /**
   * Requests per second. A request that finds no free connection waits, and that counts towards its latency. Undefined
   * to send the next request when the last one is answered.
   */
  readonly ratePerSecond: number | undefined;
}

export interface BenchmarkResult {
  readonly writes: number;
  readonly reads: number;
  /** Responses with an error, by HTTP status; 0 for a connection that ended. */
  readonly errors: Readonly<Record<string, number>>;
  readonly seconds: number;
  readonly latency: LatencySummary;
  /** How many requests took up to each of these times, and longer than the one before. */
  readonly histogram: readonly { readonly upToMs: number; readonly count: number }[];
}

export interface LatencySummary {
  readonly p50Ms: number;
  readonly p90Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

/** What limits a single connection. Times are medians. */
export interface Optimum {
  /** A write takes a round trip to the leader, and then `majorityMs`. */
  readonly writesPerSecond: number;
  readonly roundTripMs: number;
  /** Until the fastest majority of the nodes has an entry on disk. For peers, this includes the round trip. */
  readonly majorityMs: number;
}

const MICROSECONDS = 1_000;
/** How long `measureOptimum` writes. */
export const PROBE_MS = 3_000;
const REPORT_TIMEOUT_MS = 1_000;

/** 1, 2 and 5 times each power of ten, from 0.1 ms to 50 s. */
const BOUNDS_MS: readonly number[] = [-1, 0, 1, 2, 3, 4].flatMap((power) =>
  [1, 2, 5].map((factor) => Number(`${factor}e${power}`)),
);
const ROUND_TRIPS = 500;

/**
 * Sends requests for a while, and measures how long the responses take. Ends early if the node closes all connections.
 * Throws `unreachable` if no request succeeds, and `not-permitted` if the client may not send them.
 */
export async function runBenchmark(
  options: BenchmarkOptions,
  answered: () => void = () => {},
): Promise<BenchmarkResult> {
  const { url, credentials, connections, durationMs, ratePerSecond } = options;
  const latencies = createHistogram();
  const counts = { writes: 0, reads: 0 };
  const steps = BOUNDS_MS.map((upToMs) => ({ upToMs, count: 0 }));
  const errors: Record<string, number> = {};
  const startMs = performance.now();
  const endMs = startMs + durationMs;
  let number = 0;
  const work = async (connection: LoadConnection): Promise<void> => {
    for (;;) {
      const own = number++;
      const dueMs = ratePerSecond === undefined ? performance.now() : startMs + (own * 1000) / ratePerSecond;
      if (dueMs >= endMs) return;
      const earlyMs = dueMs - performance.now();
      if (earlyMs > 0) await sleep(earlyMs);
      if (performance.now() >= endMs) return;
      const isRead = isReadAt(own, options.readShare);
      const path = isRead ? PATHS.query : PATHS.command;
      const status = await connection.request('POST', path, bodyOf(own, isRead, options));
      const tookMs = performance.now() - dueMs;
      const refusal = status === getHttpStatus('not-permitted') ? connection.error : undefined;
      if (refusal !== undefined) throw refusal;
      if (status !== 200) errors[status] = (errors[status] ?? 0) + 1;
      if (status === 0) return;
      if (status !== 200) continue;
      counts[isRead ? 'reads' : 'writes']++;
      answered();
      latencies.record(Math.max(1, Math.round(tookMs * MICROSECONDS)));
      const step = steps.find(({ upToMs }) => tookMs <= upToMs) ?? steps.at(-1);
      if (step !== undefined) step.count++;
    }
  };
  const open = Array.from({ length: connections }, () => new LoadConnection(url, credentials));
  try {
    await Promise.all(open.map(work));
  } finally {
    for (const connection of open) connection.close();
  }
  const seconds = (performance.now() - startMs) / 1000;
  if (counts.writes + counts.reads === 0) throw nothingDone(errors);
  const histogram = steps.filter(({ count }) => count > 0);
  return { ...counts, errors, seconds, latency: summaryOf(latencies), histogram };
}

/**
 * Writes over one connection for a moment, and asks the leader what takes the time. Call it after the benchmark: a node
 * that has just started is slow until its code is compiled. Null if the leader does not answer any more.
 */
export async function measureOptimum(
  options: BenchmarkOptions,
  answered?: () => void,
): Promise<Optimum | null> {
  const { url, credentials } = options;
  const writes = { ...options, readShare: 0, ratePerSecond: undefined };
  const single = { ...writes, connections: 1, durationMs: PROBE_MS };
  const written = await runBenchmark(single, answered).catch(noAnswer);
  if (written === null) return null;
  const roundTripMs = await measureRoundTripMs(url, credentials);
  const probe = new NodeProbe(credentials);
  const answer = await probe.fetchReport(url, { timeoutMs: REPORT_TIMEOUT_MS });
  probe.close();
  if (answer.type !== 'report') return null;
  const { latencies, peers } = answer.report.stats;
  const nodesMs = [latencies.disk.recent.p50Ms, ...peers.map(({ roundTrip }) => roundTrip.p50Ms)]
    .map((durationMs) => durationMs ?? Number.POSITIVE_INFINITY)
    .sort((a, b) => a - b);
  const majorityMs = nodesMs[getQuorumSize(nodesMs.length) - 1] ?? Number.POSITIVE_INFINITY;
  if (!Number.isFinite(majorityMs)) return null;
  return { writesPerSecond: 1000 / (roundTripMs + majorityMs), roundTripMs, majorityMs };
}

/** The median time of a request that needs no other node. */
async function measureRoundTripMs(url: string, credentials: Credentials | undefined): Promise<number> {
  const connection = new LoadConnection(url, credentials);
  const times: number[] = [];
  for (let i = 0; i < ROUND_TRIPS; i++) {
    const startMs = performance.now();
    await connection.request('POST', `${PATHS.query}?consistency=stale`, '{"op":"get","key":"bench/0"}');
    times.push(performance.now() - startMs);
  }
  connection.close();
  return times.sort((a, b) => a - b)[ROUND_TRIPS / 2] ?? 0;
}

function noAnswer(error: unknown): null {
  // Who may only read can still measure that.
  if (['unreachable', 'not-permitted'].includes(toRaftError(error).code)) return null;
  throw error;
}

function nothingDone(errors: BenchmarkResult['errors']): RaftError {
  const statuses = Object.entries(errors).map(([status, count]) => `${count} with ${statusText(status)}`);
  return new RaftError(
    'unreachable',
    `No request succeeded: ${statuses.join(', ') || 'none was answered'}.`,
    {
      suggestions: ['raft status'],
    },
  );
}

/** An HTTP status for people; 0 is a connection that ended. */
export function statusText(status: string): string {
  return status === '0' ? 'a broken connection' : `status ${status} (${STATUS_CODES[status] ?? 'unknown'})`;
}

/** Spreads the reads evenly. */
function isReadAt(number: number, share: number): boolean {
  return Math.floor((number + 1) * share) > Math.floor(number * share);
}

function bodyOf(number: number, isRead: boolean, { keys, valueBytes }: BenchmarkOptions): string {
  const key = `bench/${number % keys}`;
  if (isRead) return JSON.stringify({ op: 'get', key });
  return JSON.stringify({
    op: 'put',
    key,
    value: String(number).padEnd(valueBytes, 'v').slice(0, valueBytes),
  });
}

function summaryOf(latencies: RecordableHistogram): LatencySummary {
  const at = (percentile: number): number => latencies.percentile(percentile) / MICROSECONDS;
  return { p50Ms: at(50), p90Ms: at(90), p99Ms: at(99), maxMs: latencies.max / MICROSECONDS };
}
