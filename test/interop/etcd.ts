// Runs real etcd members on loopback. They are killed, and their files removed, when the test finishes.

import { join } from 'node:path';
import type { TestContext } from 'vitest';
import { requireProgram } from '../support/programs.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { type Job, runScript, startJob } from './etcd-shell.ts';

export class Etcd {
  /** Stands for the member's host: commands run here, and `dataDir` is relative to it. */
  readonly cwd: string = temporaryDirectory();
  dataDir = 'data';
  /** The token that `call` sends, once authentication is enabled. */
  token = '';
  /** The member's usual flags, as variables, so that they also apply to an `etcd` command that `raft` prints. */
  readonly settings: Record<string, string>;
  readonly name: string;
  readonly url: string;
  readonly peerUrl: string;
  #job: Job | undefined;

  constructor(name: string, [clientPort, peerPort]: readonly number[]) {
    this.name = name;
    this.url = `http://127.0.0.1:${clientPort}`;
    this.peerUrl = `http://127.0.0.1:${peerPort}`;
    this.settings = {
      ETCD_LISTEN_CLIENT_URLS: this.url,
      ETCD_ADVERTISE_CLIENT_URLS: this.url,
      ETCD_LISTEN_PEER_URLS: this.peerUrl,
      ETCD_INITIAL_ADVERTISE_PEER_URLS: this.peerUrl,
      // A single member cannot lose an election, so a short timeout only makes it start sooner.
      ETCD_HEARTBEAT_INTERVAL: '20',
      ETCD_ELECTION_TIMEOUT: '100',
      // etcd fails a request after about five seconds, which a busy disk can exceed.
      ETCD_UNSAFE_NO_FSYNC: 'true',
      ETCD_BCRYPT_COST: '4',
    };
  }

  /** Runs a script that starts etcd, and waits until the member has a quorum and a cluster version. */
  async start(script = `etcd --name ${this.name} --data-dir ${this.dataDir}`): Promise<void> {
    this.token = '';
    this.#job = startJob(script, { cwd: this.cwd, env: this.settings });
    await this.#job.waitUntil(async () => {
      // etcd answers clients only after it has committed its own name, which takes a quorum.
      return !(await (await fetch(`${this.url}/version`)).text()).includes('not_decided');
    });
  }

  async stop(signal?: NodeJS.Signals): Promise<void> {
    await this.#job?.stop(signal);
  }

  /** Returns the absolute path of a file in `member`, such as `snap/db`. */
  getPath(file: string): string {
    return join(this.cwd, this.dataDir, 'member', file);
  }

  /** Calls a method of etcd's JSON API, such as `kv/range`. Bytes are in base64, and 64-bit numbers are strings. */
  async call<Response = object>(method: string, request: object = {}): Promise<Response> {
    const response = await fetch(`${this.url}/v3/${method}`, {
      method: 'POST',
      headers: this.token === '' ? {} : { authorization: this.token },
      body: JSON.stringify(request),
    });
    if (!response.ok) throw new Error(`${method} failed: ${await response.text()}`);
    return (await response.json()) as Response;
  }

  /** Runs a script in which `etcdctl` reaches this member without `--endpoints`. */
  runClient(script: string): Promise<string> {
    return runScript(script, { cwd: this.cwd, env: { ETCDCTL_ENDPOINTS: this.url } });
  }
}

/** Prepares a member without starting it. Skips the test if etcd is not installed. */
export async function createEtcd(context: TestContext, name = 'm1'): Promise<Etcd> {
  for (const program of ['etcd', 'etcdctl', 'etcdutl']) requireProgram(program, context);
  return new Etcd(name, await reservePorts(2));
}

/** Starts a cluster of one member. */
export async function startEtcd(context: TestContext): Promise<Etcd> {
  const etcd = await createEtcd(context);
  await etcd.start();
  return etcd;
}

/** Starts a cluster of three members. */
export async function startEtcdCluster(context: TestContext): Promise<readonly [Etcd, Etcd, Etcd]> {
  const members = [
    await createEtcd(context),
    await createEtcd(context, 'm2'),
    await createEtcd(context, 'm3'),
  ] as const;
  for (const { settings } of members)
    Object.assign(settings, {
      ETCD_INITIAL_CLUSTER: members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(','),
      // An election on a busy host would fail the requests in flight.
      ETCD_HEARTBEAT_INTERVAL: '100',
      ETCD_ELECTION_TIMEOUT: '3000',
      // Otherwise etcd refuses membership changes for five seconds after a member connects.
      ETCD_STRICT_RECONFIG_CHECK: 'false',
    });
  await Promise.all(members.map((member) => member.start()));
  return members;
}
