import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createClient } from '../../../src/client/client.ts';
import type { RaftClient } from '../../../src/client/client-types.ts';
import type { NodeStatus } from '../../../src/client/protocol/schema.ts';
import { parseNodeStatus } from '../../../src/client/survey.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { readCluster } from '../../../src/operate/local/cluster-file.ts';
import type { Cluster, ClusterNode } from '../../../src/operate/local/cluster-format.ts';
import { findNodeProcess, type NodeProcess } from '../../../src/operate/local/node-process.ts';
import { toTargetCluster } from '../../../src/operate/target-cluster.ts';
import { createSystemProcessTable } from '../../../src/raft/processes.ts';
import { eventually } from '../../support/eventually.ts';
import { reserveBasePort } from '../../support/reserve-ports.ts';
import type { CleanUp } from '../../support/temporary-directory.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { type Ended, patient, type RunningCommand, type RunOptions, raft, startRaft } from './runner.ts';

/** Ends a test that hangs. */
const WAIT_MS = 60_000;

/** A cluster in a temporary directory. The test changes it with commands, and checks files and nodes. */
export class TestCluster {
  readonly dir: string;
  /** The value for `--base-port`. */
  readonly basePort: string;
  readonly #remove: CleanUp;
  readonly #started: RunningCommand[] = [];
  readonly #runOptions: RunOptions;

  private constructor(dir: string, basePort: string, remove: CleanUp, runOptions: RunOptions) {
    this.dir = dir;
    this.basePort = basePort;
    this.#remove = remove;
    this.#runOptions = runOptions;
  }

  /** A directory for a cluster that the test starts itself. `options` apply to each `run`. */
  static async create(name = 'cluster', options: RunOptions = {}): Promise<TestCluster> {
    // A cluster can outlive a test, so it removes the directory when it is disposed.
    let remove: CleanUp = () => {};
    const path = temporaryDirectory((cleanUp) => {
      remove = cleanUp;
    });
    return new TestCluster(join(path, name), await reserveBasePort(), remove, options);
  }

  /** A running cluster of `size` nodes, detached. */
  static async up(size: number, options: RunOptions = {}): Promise<TestCluster> {
    const cluster = await TestCluster.create(undefined, options);
    const up = await cluster.run('cluster', 'up', '-n', String(size), '--base-port', cluster.basePort, '--detach');
    if (up.code === 0) return cluster;
    await cluster[Symbol.asyncDispose]();
    throw new Error(`The cluster did not start: ${up.stderr}`);
  }

  /** Runs a command on this cluster to its end. */
  run(...args: readonly string[]): Promise<Ended> {
    return raft([...patient(args), '--dir', this.dir], this.#runOptions);
  }

  /** Runs commands one after the other. Rejects if one fails. */
  async do(...commands: readonly string[]): Promise<void> {
    for (const command of commands) {
      const { code, stdout, stderr } = await this.run(...command.split(' '));
      if (code !== 0) throw new Error(`raft ${command} ended with ${code}: ${stdout}${stderr}`);
    }
  }

  /** Starts a command on this cluster, as the leader of its process group. */
  start(...args: readonly string[]): RunningCommand {
    const command = startRaft([...args, '--dir', this.dir], { group: 'own' });
    this.#started.push(command);
    return command;
  }

  /** A client for what a test prepares or waits for. Unlike a command, it starts no process. */
  async connect(): Promise<RaftClient> {
    const { servers, clusterId, credentials } = toTargetCluster(await this.read());
    return createClient({ servers, clusterId, credentials, timeoutMs: WAIT_MS });
  }

  /** Writes keys one after the other, for tests that are not about `raft kv put`. */
  async put(values: Readonly<Record<string, string>>): Promise<void> {
    using client = await this.connect();
    for (const [key, value] of Object.entries(values)) await client.put(key, value);
  }

  /** Reads a key, for tests that are not about `raft kv get`. */
  async get(key: string): Promise<string | undefined> {
    using client = await this.connect();
    return await client.get(key);
  }

  async read(): Promise<Cluster> {
    return requirePresent(await readCluster(this.dir), 'the cluster of the test');
  }

  async node(name: string): Promise<ClusterNode> {
    return requirePresent(
      (await this.read()).nodes.find((node) => node.name === name),
      name,
    );
  }

  async process(name: string): Promise<NodeProcess> {
    return findNodeProcess(await this.node(name));
  }

  /** What a node reports over HTTP; undefined if it does not answer. */
  async status(name: string): Promise<NodeStatus | undefined> {
    const { url } = await this.node(name);
    const status: unknown = await fetch(`${url}/raft/status`).then(
      (response) => response.json(),
      () => undefined,
    );
    return parseNodeStatus(status);
  }

  /** Waits for a leader with a majority, and returns its status. */
  leader(): Promise<NodeStatus> {
    return eventually(
      'a node leads',
      async () =>
        (await this.#statuses())
          .filter(({ role, members }) => {
            const heard = members.filter(({ isHeard }) => isHeard);
            return role === 'leader' && heard.length * 2 > members.length;
          })
          .sort((one, other) => other.term - one.term)[0],
    );
  }

  /** Sends SIGKILL to a node, and waits until it is gone. */
  async kill(name: string): Promise<void> {
    const found = await this.process(name);
    if (found.state === 'stopped') throw new Error(`${name} does not run`);
    await end([found.identity.pid]);
  }

  /** The pids of the nodes that run or are paused now. */
  async pids(): Promise<readonly number[]> {
    const cluster = await readCluster(this.dir);
    const processes = await Promise.all((cluster?.nodes ?? []).map((node) => findNodeProcess(node)));
    return processes.flatMap((process) => (process.state === 'stopped' ? [] : [process.identity.pid]));
  }

  /** What a node has printed. */
  async output(name: string): Promise<string> {
    return readFile((await this.node(name)).outputPath, 'utf8');
  }

  /** Kills all processes and removes the directory. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const { child, ended } of this.#started) {
      child.kill('SIGKILL');
      await ended;
    }
    await end(await this.pids().catch(() => []));
    await this.#remove();
  }

  /** The statuses of the running nodes. A paused one would not answer. */
  async #statuses(): Promise<readonly NodeStatus[]> {
    const statuses = (await this.read()).nodes.map(async ({ name }) =>
      (await this.process(name)).state === 'running' ? this.status(name) : undefined,
    );
    return (await Promise.all(statuses)).filter((status) => status !== undefined);
  }
}

/** Kills processes, and waits until they are gone. */
async function end(pids: readonly number[]): Promise<void> {
  for (const pid of pids) if (!areGone([pid])) process.kill(pid, 'SIGKILL');
  await eventually('the processes have ended', async () => areGone(pids));
}

/** Whether no process has any of these pids. */
export function areGone(pids: readonly number[]): boolean {
  const processes = createSystemProcessTable();
  return pids.every((pid) => processes.find(pid) === undefined);
}

/** Sends SIGINT to the command's process group, like a terminal at Ctrl-C. */
export function pressControlC(command: RunningCommand): void {
  process.kill(-requirePresent(command.child.pid, 'the pid of the command'), 'SIGINT');
}
