/** Runs `tls-load.c`, which sends both systems the same requests. h2load can repeat only one, so it cannot. */
import { execFile, execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createDirectory, killOnExit } from './cleanup.ts';
import type { Cluster, Node } from './compared-cluster.ts';
import { type Measurement, MIXED_KEYS, type MixedLoad, STREAMS_MAX, VALUE } from './workload.ts';

/** Allows for the fill, and ends a run whose handshake hangs. */
const OVERTIME_SECONDS = 120;

interface TlsOptions {
  /** Lets etcd's requests share connections. Otherwise, each request in flight has its own. */
  readonly isMultiplexed?: boolean;
  /** Reads per second beside the load, from as many further connections. */
  readonly readRate?: number;
  /** Requests per second, at random times. Otherwise, each response starts the next request. */
  readonly arrivalRate?: number;
  /** Determines the keys, and the times of arrivals. */
  readonly seed?: number;
  /** If given, each connection to raft writes in a new session that opens at this index. */
  readonly sessionsOpenedAt?: number | undefined;
}

export function buildGenerator(): string {
  const program = join(createDirectory(), 'tls-load');
  const source = join(import.meta.dirname, 'tls-load.c');
  execFileSync('cc', ['-O2', '-Wall', '-o', program, source, '-lssl', '-lcrypto', '-lm']);
  return program;
}

export class TlsLoad {
  readonly #generator: string;
  readonly #cluster: Cluster;
  readonly #token: string;

  constructor(generator: string, cluster: Cluster) {
    this.#generator = generator;
    this.#cluster = cluster;
    this.#token = cluster.system === 'raft' ? cluster.issueToken() : '';
  }

  /** Writes each key once, so that every read finds a value. */
  async fill(): Promise<void> {
    const leader = await this.#cluster.waitForLeader();
    const { errors } = await this.run(leader, [leader.url], { writePercent: 100, inFlight: 64, seconds: 'fill' });
    if (errors > 0) throw new Error(`${errors} of the first writes to ${this.#cluster.system} failed.`);
  }

  /** Spreads the connections evenly over `urls`. */
  async run(
    leader: Node,
    urls: readonly string[],
    { writePercent, inFlight, seconds }: Omit<MixedLoad, 'seconds'> & { readonly seconds: number | 'fill' },
    { isMultiplexed = false, readRate = 0, arrivalRate = 0, seed = 1, sessionsOpenedAt }: TlsOptions = {},
  ): Promise<Measurement> {
    const sharedConnections = urls.length * Math.ceil(inFlight / urls.length / STREAMS_MAX);
    const env = {
      SYSTEM: this.#cluster.system,
      PIDS: this.#cluster.nodes.map(({ pid }) => pid).join(' '),
      LEADER_PID: String(leader.pid),
      DURATION: String(seconds),
      IN_FLIGHT: String(inFlight),
      CONNECTIONS: String(isMultiplexed ? Math.min(inFlight, sharedConnections) : inFlight),
      KEYS: String(MIXED_KEYS),
      WRITE_PERCENT: String(writePercent),
      READ_RATE: String(readRate),
      ARRIVAL_RATE: String(arrivalRate),
      SEED: String(seed),
      VALUE,
      TOKEN: this.#token,
      SESSION_PREFIX: randomBytes(14).toString('hex'),
      SESSION_OPENED: String(sessionsOpenedAt ?? ''),
    };
    const ports = urls.map((url) => new URL(url).port);
    const timeout = 1000 * (OVERTIME_SECONDS + (seconds === 'fill' ? 0 : seconds));
    const running = promisify(execFile)(this.#generator, ports, { env, timeout });
    killOnExit(running.child);
    return JSON.parse((await running).stdout);
  }
}
