/** The nodes of raft or of etcd as child processes, each system with its default settings. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once, setMaxListeners } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createDirectory, killOnExit, killProcess, removeDirectory } from './cleanup.ts';
import type { Target, TlsFiles } from './clients.ts';
import type { Distance } from './distance.ts';
import { fetchStatus, type Status, sendWrite } from './probes.ts';
import { CHECKOUT, plainEnvironment, raft } from './raft.ts';
import type { System } from './rounds.ts';

const WAIT_MS_MAX = 60_000;
const PROBE_INTERVAL_MS = 10;

export interface ClusterOptions {
  readonly size?: number;
  /** The built checkout that runs raft's nodes. */
  readonly checkout?: string;
  /** Makes each sync take this much longer. */
  readonly syncMs?: number;
  readonly tls?: boolean;
  readonly distance?: Pick<Distance, 'to'>;
  /** A command that runs each node, such as `env A=1`. */
  readonly prefix?: readonly string[];
  /** Leaves etcd with one address for gRPC and HTTP, which is its default, and slower with TLS. */
  readonly hasOnePort?: boolean;
  /** Further flags for each node. */
  readonly flags?: readonly string[];
}

interface Member {
  readonly id: number;
  readonly dataDir: string;
  readonly url: string;
  readonly peerUrl: string;
  /** The address at which the other nodes reach `peerUrl`. */
  readonly advertisedUrl: string;
  /** With TLS, etcd serves gRPC through Go's slower HTTP server unless HTTP has an address of its own. */
  readonly httpUrl: string | undefined;
  readonly tls: TlsFiles | undefined;
}

export class Node {
  readonly url: string;
  readonly peerUrl: string;
  readonly dataDir: string;
  readonly #command: readonly string[];
  #process: ChildProcess | undefined;

  constructor({ url, peerUrl, dataDir }: Pick<Member, 'url' | 'peerUrl' | 'dataDir'>, command: readonly string[]) {
    this.url = url;
    this.peerUrl = peerUrl;
    this.dataDir = dataDir;
    this.#command = command;
  }

  get pid(): number | undefined {
    return this.#process?.pid;
  }

  start(): void {
    const [program = '', ...args] = this.#command;
    const child = killOnExit(spawn(program, args, { env: plainEnvironment(), stdio: ['ignore', 'ignore', 'pipe'] }));
    let log = '';
    child.stderr?.on('data', (bytes) => {
      log = `${log}${bytes}`.slice(-2_000);
    });
    child.once('close', () => {
      if (!child.killed) throw new Error(`The node at ${this.url} exited:\n${log}`);
    });
    this.#process = child;
  }

  /** Avoids `ChildProcess.kill`, after which a crash would look intended. */
  signal(name: NodeJS.Signals): void {
    if (this.pid !== undefined) process.kill(this.pid, name);
  }

  async kill(): Promise<void> {
    if (this.#process !== undefined) await killProcess(this.#process);
  }
}

export class Cluster implements AsyncDisposable {
  readonly system: System;
  readonly directory: string;
  readonly nodes: readonly Node[];
  /** For clients. */
  readonly tls: TlsFiles | undefined;

  private constructor(system: System, directory: string, nodes: readonly Node[], tls: TlsFiles | undefined) {
    this.system = system;
    this.directory = directory;
    this.nodes = nodes;
    this.tls = tls;
  }

  /** Prepares addresses and certificates. Starting is a separate step, so that it can be timed. */
  static async create(
    system: System,
    {
      size = 3,
      checkout = CHECKOUT,
      syncMs,
      tls = false,
      distance,
      prefix = [],
      flags = [],
      hasOnePort,
    }: ClusterOptions = {},
  ): Promise<Cluster> {
    const directory = createDirectory();
    const authority = join(directory, 'tls');
    if (tls) raft('tls', 'init', authority);
    const urls = (await findFreePorts(3 * size)).map((port) => `${tls ? 'https' : 'http'}://127.0.0.1:${port}`);
    const members: Member[] = [];
    for (let id = 1; id <= size; id++) {
      const [url = '', secondUrl = '', httpUrl = ''] = urls.splice(0, 3);
      const peerUrl = system === 'raft' ? url : secondUrl;
      const advertisedUrl = (await distance?.to(peerUrl)) ?? peerUrl;
      const files = tls ? issueCertificate(authority, `--node=${id}`, '--host=127.0.0.1') : undefined;
      members.push({
        id,
        dataDir: join(directory, String(id)),
        url,
        peerUrl,
        advertisedUrl,
        httpUrl: hasOnePort ? undefined : httpUrl,
        tls: files,
      });
    }
    const peers = members.map(({ id, advertisedUrl }) => `${id}=${advertisedUrl}`).join(',');
    const buildCommand = system === 'raft' ? buildRaftCommand : buildEtcdCommand;
    const wrapper = [...prefix, ...(syncMs === undefined ? [] : buildSlowDiskPrefix(system, syncMs))];
    const nodes = members.map(
      (member) => new Node(member, [...wrapper, ...buildCommand(member, peers, checkout), ...flags]),
    );
    return new Cluster(
      system,
      directory,
      nodes,
      tls ? issueCertificate(authority, 'bench', '--role=write') : undefined,
    );
  }

  /** Waits like `waitForLeader`, and returns what a client needs. */
  async findTarget(): Promise<Target> {
    return this.getTarget(await this.waitForLeader());
  }

  getTarget(leader: Node): Target {
    const urls = [leader, ...this.nodes.filter((node) => node !== leader)].map(({ url }) => url);
    return { system: this.system, urls, tls: this.tls };
  }

  issueAdminCertificate(): string {
    return issueCertificate(join(this.directory, 'tls'), 'operator', '--role=admin').identity;
  }

  issueToken(): string {
    return raft('tls', 'issue', 'bench', '--role=write', '--token', '--ca', join(this.directory, 'tls')).trim();
  }

  /** Resolves when the cluster has accepted its first write. */
  start(): Promise<void> {
    for (const node of this.nodes) node.start();
    return this.waitForWrite(this.nodes);
  }

  /** Attempts overlap, because a write that was forwarded to a dead leader fails only after a long timeout. */
  async waitForWrite(nodes: readonly Node[]): Promise<void> {
    const accepted = new AbortController();
    const { signal } = accepted;
    setMaxListeners(0, signal);
    const endMs = performance.now() + WAIT_MS_MAX;
    let lastError: unknown;
    for (let attempt = 0; !signal.aborted; attempt++) {
      if (performance.now() > endMs) {
        accepted.abort();
        throw new Error(`${this.system} accepts no writes.`, { cause: lastError });
      }
      sendWrite(this.system, nodes[attempt % nodes.length]?.url ?? '', this.tls, signal).then(
        () => accepted.abort(),
        (error) => {
          lastError = error;
        },
      );
      await sleep(PROBE_INTERVAL_MS, undefined, { signal }).catch(() => {});
    }
  }

  /** Also waits until all nodes have applied the same entries, so that no load pays for the one before it. */
  async waitForLeader(): Promise<Node> {
    const endMs = performance.now() + WAIT_MS_MAX;
    while (performance.now() < endMs) {
      const statuses = await Promise.all(this.nodes.map((node) => this.fetchStatus(node))).catch(() => []);
      const leader = this.nodes.find((_, i) => statuses[i]?.isLeader);
      if (leader !== undefined && new Set(statuses.map(({ index }) => index)).size === 1) return leader;
      await sleep(50);
    }
    throw new Error(`${this.system} has no leader that all nodes follow.`);
  }

  fetchStatus({ url }: Node): Promise<Status> {
    return fetchStatus(this.system, url, this.tls);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()));
    removeDirectory(this.directory);
  }
}

/** strace cannot single out raft's writes with O_DSYNC, so raft gets a preload instead. */
function buildSlowDiskPrefix(system: System, syncMs: number): string[] {
  const preload = new URL('../../test/support/slow-disk.mjs', import.meta.url);
  if (system === 'raft') return ['env', `SLOW_SYNC_MS=${syncMs}`, `NODE_OPTIONS=--import=${preload}`];
  const delay = ['--trace=fsync,fdatasync', `--inject=fsync,fdatasync:delay_exit=${syncMs}ms`];
  return ['strace', '--daemonize', '--follow-forks', '--seccomp-bpf', '--output=/dev/null', ...delay];
}

function buildRaftCommand({ id, dataDir, url, advertisedUrl, tls }: Member, peers: string, checkout: string): string[] {
  return [
    process.execPath,
    ...[join(checkout, 'bin/run.js'), 'node', 'run', `--id=${id}`, `--data-dir=${dataDir}`, `--peers=${peers}`],
    ...[`--listen=${new URL(url).host}`, `--advertise=${advertisedUrl}`],
    ...(tls === undefined ? [] : [`--tls=${tls.identity}`]),
  ];
}

export function buildEtcdCommand(
  { id, dataDir, url, peerUrl, advertisedUrl, httpUrl, tls }: Member,
  peers: string,
): string[] {
  const command = [
    ...['etcd', `--name=${id}`, `--data-dir=${dataDir}`, `--initial-cluster=${peers}`, '--log-level=error'],
    ...[`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`],
    ...[`--listen-peer-urls=${peerUrl}`, `--initial-advertise-peer-urls=${advertisedUrl}`],
    // etcd keeps every revision, so a long run could exceed the default of 2 GiB.
    `--quota-backend-bytes=${8 * 2 ** 30}`,
  ];
  if (tls === undefined) return command;
  const tlsFlags = ['--', '--peer-'].flatMap((prefix) => [
    ...[`${prefix}cert-file=${tls.identity}`, `${prefix}key-file=${tls.identity}`],
    ...[`${prefix}trusted-ca-file=${tls.authority}`, `${prefix}client-cert-auth`],
  ]);
  return [...command, ...tlsFlags, ...(httpUrl === undefined ? [] : [`--listen-client-http-urls=${httpUrl}`])];
}

/** etcd gets certificates from `raft tls` too, so that both systems have the same kind of key. */
function issueCertificate(directory: string, ...args: readonly string[]): TlsFiles {
  const { file }: { readonly file: string } = JSON.parse(raft('tls', 'issue', ...args, '--ca', directory, '--json'));
  return { authority: join(directory, 'ca.crt'), identity: file };
}

export async function findFreePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return ports;
}
