import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest';
import { createClient } from '../../src/client/client.ts';
import type { RaftClient } from '../../src/client/client-types.ts';
import type { NodeStatus } from '../../src/client/protocol/schema.ts';
import { type DumpRow, dumpLog } from '../../src/inspect/log/entry/output-rows.ts';
import { locateLog } from '../../src/inspect/log/locate.ts';
import { requirePresent } from '../../src/lib/assert.ts';
import type { CertificateAuthority } from '../../src/net/tls/authority.ts';
import { Credentials } from '../../src/net/tls/credentials.ts';
import type { Caller } from '../../src/net/tls/roles.ts';
import { eventually } from './eventually.ts';
import { reservePorts } from './reserve-ports.ts';
import { type AtEnd, temporaryDirectory } from './temporary-directory.ts';

/** The built program of this version. */
export const THIS_PROGRAM = join(import.meta.dirname, '../../bin/run.js');

/** Ends a request that would otherwise hang, in milliseconds. */
const PATIENCE_MS = 60_000;

/** As long as a whole test may take: the start of a shared cluster may have to build the last release. */
const SHARED_START_MS_MAX = 300_000;

/** How many of a node's last lines of output a failure shows. */
const REPORTED_LINES = 25;

/** Above 2^53, so that an id that is rounded anywhere is another node's. */
const FIRST_ID = 13529762455909600464n;

export interface RealNode {
  readonly name: string;
  readonly id: string;
  readonly url: string;
  readonly dataDir: string;
  readonly output: string;
  process: ChildProcess;
}

/** How the nodes of a cluster are started for the first time. */
interface FirstStart {
  /** Of another version. */
  readonly program?: string;
  /** The nodes keep them. */
  readonly flags?: readonly string[];
  /** For a cluster that outlives a test: see `shareCluster`. */
  readonly atEnd?: AtEnd;
}

/** Options with `flags` for a `RealCluster`, and with `env` for the nodes that `raft cluster` starts. */
export function withElectionTimeout(timeoutMs: number) {
  return {
    flags: ['--election-timeout-ms', String(timeoutMs), '--heartbeat-ms', '50'],
    env: { RAFT_NODE_ELECTION_TIMEOUT_MS: String(timeoutMs) },
  };
}

/** For tests that expect no unplanned election: with the default timeout, a busy machine causes one now and then. */
export const STEADY_LEADER = withElectionTimeout(1_500);

/** A cluster of real processes with real disks, which ends with the test, whatever becomes of it. */
export class RealCluster {
  readonly client: RaftClient;
  /** For clients of the cluster; undefined without TLS. */
  readonly credentials: Credentials | undefined;
  readonly #nodes: RealNode[];

  private constructor(nodes: RealNode[], credentials: Credentials | undefined) {
    this.#nodes = nodes;
    this.credentials = credentials;
    const servers = nodes.map((node) => node.url);
    this.client = createClient({ servers, credentials, timeoutMs: PATIENCE_MS });
  }

  /** Starts `size` nodes and waits until all of them follow one leader. `authority` issues certificates for them. */
  static async start(size: number, authority?: CertificateAuthority, first: FirstStart = {}): Promise<RealCluster> {
    const { atEnd = onTestFinished } = first;
    const directory = temporaryDirectory(atEnd);
    const ports = await reservePorts(size);
    const members = ports.map((port, i) => ({
      id: String(FIRST_ID + BigInt(i)),
      url: `${authority === undefined ? 'http' : 'https'}://127.0.0.1:${port}`,
    }));
    const issue = (file: string, caller: Caller) => authority?.issueFile(file, { ...caller, hosts: [], days: 1 });
    const nodes: RealNode[] = [];
    for (const [i, { id, url }] of members.entries()) {
      const name = `node${i + 1}`;
      const certificate = await issue(name, { name: id, role: 'peer' });
      const node = { name, id, url, dataDir: join(directory, name), output: join(directory, `${name}.out`) };
      const flags = [
        ...(first.flags ?? []),
        '--peers',
        peersOf(members),
        ...(certificate === undefined ? [] : ['--tls', certificate]),
      ];
      nodes.push({ ...node, process: launch(node, flags, first.program) });
    }
    const own = await issue('client', { name: 'client', role: 'admin' });
    const cluster = new RealCluster(nodes, own === undefined ? undefined : new Credentials([own]));
    atEnd(() => cluster.#end());
    await cluster.leader();
    // The leader of a new cluster appends an entry in the background, which tests that count entries must not race.
    await eventually(
      'all nodes have applied the feature level',
      async () => (await cluster.statuses()).every(({ level, levelMax }) => level === levelMax) || undefined,
    );
    return cluster;
  }

  get nodes(): readonly RealNode[] {
    return this.#nodes;
  }

  /** The node that all nodes which run call their leader. */
  leader(): Promise<RealNode> {
    return eventually('all nodes that run follow one leader', async () => {
      const statuses = await this.statuses();
      const leaders = new Set(statuses.map((status) => status.leaderId));
      const leader = statuses.find((status) => status.role === 'leader');
      return leaders.size === 1 ? this.nodes.find((node) => node.id === leader?.id) : undefined;
    });
  }

  /** The statuses of the nodes that run. */
  async statuses(): Promise<readonly NodeStatus[]> {
    return await Promise.all(this.running().map((node) => this.client.status(node.url)));
  }

  running(): readonly RealNode[] {
    return this.nodes.filter((node) => node.process.exitCode === null && node.process.signalCode === null);
  }

  async kill(node: RealNode): Promise<void> {
    const exit = once(node.process, 'exit');
    node.process.kill('SIGKILL');
    await exit;
  }

  /** Asks a node to stop, as a service manager does, and waits until it has. */
  async stop(node: RealNode): Promise<void> {
    const exit = once(node.process, 'exit');
    node.process.kill('SIGTERM');
    expect(await exit, `how ${node.name} ended`).toEqual([0, null]);
  }

  /** Starts a node again on its data, without peers, so that it takes them from its disk. */
  restart(node: RealNode, flags: readonly string[] = [], program = THIS_PROGRAM): void {
    node.process = launch(node, flags, program);
  }

  /** Starts a new node without TLS, and waits until it is a voter and all nodes have the same log. */
  async join(program = THIS_PROGRAM): Promise<RealNode> {
    const [port] = await reservePorts(1);
    const first = requirePresent(this.nodes[0], 'a node');
    const directory = dirname(first.dataDir);
    const name = `node${this.nodes.length + 1}`;
    const node = {
      name,
      id: String(FIRST_ID + BigInt(this.nodes.length)),
      url: `http://127.0.0.1:${port}`,
      dataDir: join(directory, name),
      output: join(directory, `${name}.out`),
    };
    const joined = { ...node, process: launch(node, ['--join', first.url], program) };
    this.#nodes.push(joined);
    await eventually(`${name} is a voter`, async () => {
      const { members } = await this.client.status(joined.url);
      return members.some(({ id, part }) => id === joined.id && part === 'voter') || undefined;
    });
    await this.settle();
    return joined;
  }

  /** Takes a node's data away and starts it again as these flags say. */
  restartBlank(node: RealNode, flags: readonly string[]): void {
    rmSync(node.dataDir, { recursive: true });
    node.process = launch(node, flags);
  }

  /** Overwrites a byte of the first entry in a node's log. */
  damageLog(node: RealNode): void {
    const log = openSync(join(node.dataDir, 'log', '00000000000000000001.log'), 'r+');
    writeSync(log, 'X', 30);
    closeSync(log);
  }

  /** What `--peers` of the nodes said when they were made. */
  get peers(): string {
    return peersOf(this.nodes);
  }

  /** Waits until every node runs, follows one leader, and has applied all there is. */
  async settle(): Promise<void> {
    await eventually('the cluster is at rest', async () => {
      const statuses = await this.statuses();
      if (statuses.length < this.nodes.length) return undefined;
      const ends = statuses.flatMap((s) => [s.lastIndex, s.commitIndex, s.lastApplied]);
      return new Set(ends).size === 1 ? true : undefined;
    }).catch(async (cause: unknown) => {
      const states = await Promise.all(this.nodes.map((node) => this.#describe(node)));
      throw new Error(`The cluster did not settle.\n${states.join('\n')}`, { cause });
    });
  }

  /** Returns a node's status and last output, because its directory is deleted when the test ends. */
  async #describe(node: RealNode): Promise<string> {
    const state = this.running().includes(node)
      ? await this.client.status(node.url).then(JSON.stringify, String)
      : `exited with ${node.process.exitCode ?? node.process.signalCode}`;
    return [`${node.name}: ${state}`, ...this.outputOf(node).split('\n').slice(-REPORTED_LINES)].join('\n  ');
  }

  /** The logs of all nodes hold the same entries. Compares them one by one: a diff of long logs is unreadable. */
  async expectEqualLogs(): Promise<void> {
    const [first = [], ...others] = await Promise.all(this.nodes.map(entriesOf));
    expect(first.length).toBeGreaterThan(0);
    for (const entries of others) {
      expect(entries.findIndex((entry, position) => entry !== first[position])).toBe(-1);
      expect(entries.length).toBe(first.length);
    }
  }

  outputOf(node: RealNode): string {
    return readFileSync(node.output, 'utf8');
  }

  async #end(): Promise<void> {
    this.client.close();
    for (const node of this.running()) {
      node.process.kill('SIGCONT');
      await this.kill(node);
    }
  }
}

/**
 * One cluster for all tests of the enclosing `describe`, which get it from the result. They must work in any order: each
 * has its own keys, and leaves the nodes running and the members as they are.
 */
export function shareCluster(start: (atEnd: AtEnd) => Promise<RealCluster>): () => RealCluster {
  const cleanUps: Parameters<AtEnd>[0][] = [];
  let cluster: RealCluster | undefined;
  beforeAll(async () => {
    cluster = await start((cleanUp) => void cleanUps.unshift(cleanUp));
  }, SHARED_START_MS_MAX);
  afterAll(async () => {
    for (const cleanUp of cleanUps) await cleanUp();
  });
  return () => requirePresent(cluster, 'the shared cluster');
}

function peersOf(members: readonly Pick<RealNode, 'id' | 'url'>[]): string {
  return members.map(({ id, url }) => `${id}=${url}`).join(',');
}

function launch(node: Omit<RealNode, 'process'>, more: readonly string[], program = THIS_PROGRAM): ChildProcess {
  const { id, name, url, dataDir, output } = node;
  const file = openSync(output, 'a');
  const flags = ['--id', id, '--name', name, '--listen', new URL(url).host, '--data-dir', dataDir, ...more];
  const child = spawn(process.execPath, [program, 'node', 'run', ...flags], {
    stdio: ['ignore', file, file],
  });
  closeSync(file);
  return child;
}

/** The entries of a node's log as text, with damage in its place. */
async function entriesOf(node: RealNode): Promise<readonly string[]> {
  const rows: string[] = [];
  for await (const row of dumpLog(await locateLog(node.dataDir))) rows.push(textOfRow(row));
  return rows;
}

function textOfRow(row: DumpRow): string {
  return 'problem' in row ? `damage: ${row.problem}` : `${row.index}/${row.term} ${row.command}`;
}
