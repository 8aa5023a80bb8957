/** Loads from programs in C, which leave most of the CPU to the servers: wrk for raft, h2load (gRPC) for etcd. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { killOnExit } from './cleanup.ts';
import type { Cluster } from './compared-cluster.ts';
import { computeP99 } from './rounds.ts';
import { GRPC_CALLS, KEY, KEYS, type Load, STREAMS_MAX, type Throughput, VALUE } from './workload.ts';

const SCRIPT = join(import.meta.dirname, 'wrk.lua');

export const SERVER_LOAD_METHOD =
  `wrk sends HTTP/1.1 to raft, with a connection for each request in flight, and writes ${KEYS.toLocaleString('en-US')} keys. ` +
  `h2load sends gRPC to etcd, with up to ${STREAMS_MAX} streams on a connection, and writes one key. Both read one key.`;

export async function runServerLoad(cluster: Cluster, load: Load): Promise<Throughput> {
  const { url } = await cluster.waitForLeader();
  return cluster.system === 'raft' ? runWrk(url, load) : runH2load(url, load, cluster.directory);
}

/** Opens connections to raft's leader, each of which reads in a loop. Returns the ms until all have a response. */
export async function timeNewConnections(cluster: Cluster, count: number): Promise<number> {
  const { hostname, port } = new URL((await cluster.waitForLeader()).url);
  const startMs = performance.now();
  const sockets = Array.from({ length: count }, () => connect(Number(port), hostname));
  for (const socket of sockets) {
    const read = () => socket.write(`GET /kv/${KEY} HTTP/1.1\r\nHost: ${hostname}\r\n\r\n`);
    socket.on('data', read);
    read();
  }
  await Promise.all(sockets.map((socket) => once(socket, 'data')));
  const elapsedMs = performance.now() - startMs;
  for (const socket of sockets) socket.destroy();
  return elapsedMs;
}

export async function runWrk(url: string, { kind, inFlight, seconds }: Load): Promise<Throughput> {
  const target = kind === 'write' ? [`${url}/raft/command`, '--', VALUE, String(KEYS)] : [`${url}/kv/${KEY}`];
  // By default, wrk omits responses that take over 2 s from its percentiles.
  const flags = ['-t1', `-c${inFlight}`, `-d${seconds}s`, '--timeout=30s', '-s', SCRIPT];
  const output = await run('wrk', [...flags, ...target]);
  const result: Throughput & { readonly errors: number } = JSON.parse(output.slice(output.lastIndexOf('{')));
  if (result.errors > 0 || result.perSecond === 0) throw new Error(`Requests to raft failed:\n${output}`);
  return result;
}

async function runH2load(url: string, { kind, inFlight, seconds }: Load, directory: string): Promise<Throughput> {
  const { path, body } = GRPC_CALLS[kind];
  const bodyFile = join(directory, 'request');
  const logFile = join(directory, 'latencies');
  writeFileSync(bodyFile, body);
  rmSync(logFile, { force: true });
  const output = await run('h2load', [
    ...[`-c${Math.ceil(inFlight / STREAMS_MAX)}`, `-m${Math.min(inFlight, STREAMS_MAX)}`, `-D${seconds}`],
    ...['-d', bodyFile, '-H', 'content-type: application/grpc', '-H', 'te: trailers'],
    ...['--log-file', logFile, url + path],
  ]);
  const parseNumber = (pattern: RegExp): number => Number(pattern.exec(output)?.[1]);
  const succeeded = parseNumber(/(\d+) succeeded/);
  // h2load counts a gRPC error as a success, because its HTTP status is 200. But such a response has no body.
  const hasBodies = parseNumber(/\((\d+)\) data/) >= succeeded * (kind === 'read' ? VALUE.length : 20);
  if (succeeded === 0 || parseNumber(/(\d+) failed/) !== 0 || !hasBodies)
    throw new Error(`Requests to etcd failed:\n${output}`);
  const lines = readFileSync(logFile, 'utf8').trimEnd().split('\n');
  return {
    requests: succeeded,
    perSecond: parseNumber(/([\d.]+) req\/s/),
    p99Ms: computeP99(lines.map((line) => Number(line.split('\t')[2]) / 1000)),
  };
}

async function run(program: string, args: readonly string[]): Promise<string> {
  const running = promisify(execFile)(program, args);
  killOnExit(running.child);
  return (await running).stdout;
}
