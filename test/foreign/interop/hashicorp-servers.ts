// Real servers of Consul, Nomad and Vault. They listen on 127.0.0.1, and contact only each other.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { onTestFailed, onTestFinished } from 'vitest';
import { isPortFree } from '../../../src/operate/local/free-ports.ts';
import { eventually } from '../../support/eventually.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const HOST = '127.0.0.1';
/** Gossip needs UDP, which a reservation occupies. So it uses the port this far below, in a range of no other test. */
const GOSSIP_OFFSET = 58_000;

type Ports = Readonly<Record<'http' | 'raft' | 'gossip' | 'unused', number>>;

export async function reserveServerPorts(): Promise<Ports> {
  const [http = 0, raft = 0, unused = 0] = await reservePorts(3);
  const gossip = unused - GOSSIP_OFFSET;
  return (await isPortFree(gossip)) ? { http, raft, gossip, unused } : reserveServerPorts();
}

export abstract class Server {
  /** The working directory. The data directory in it is called `data`. */
  readonly directory = temporaryDirectory();
  protected readonly dataDirectory = join(this.directory, 'data');
  protected readonly ports: Ports;
  protected readonly url: string;
  protected headers: Readonly<Record<string, string>> = {};
  #kill: (() => Promise<void>) | undefined;
  #output = '';

  constructor(ports: Ports) {
    this.ports = ports;
    this.url = `http://${HOST}:${ports.http}`;
    mkdirSync(this.dataDirectory);
    onTestFinished(() => this.kill());
    onTestFailed(() => void process.stderr.write(`Output of ${this.url}:\n${this.#output.slice(-5_000)}\n`));
  }

  /** Without data, the server waits for `clusterSize` servers before it bootstraps. */
  abstract start(clusterSize: number): Promise<void>;
  /** Starts both servers as the voters of a new cluster. */
  abstract bootstrapWith(other: this): Promise<void>;
  abstract put(key: string, value: string): Promise<unknown>;
  abstract get(key: string): Promise<string>;
  abstract countVoters(): Promise<number>;

  async kill(): Promise<void> {
    await this.#kill?.();
  }

  /** Runs commands in the shell of this server's operator. Rejects if one fails. */
  async runShell(script: string): Promise<void> {
    await execa('bash', ['-ec', script], { ...this.#buildOptions(), timeout: 110_000 });
  }

  protected launch(program: string, args: readonly string[], config: object): void {
    writeFileSync(join(this.directory, 'config.json'), JSON.stringify(config));
    const child = execa(program, [...args, 'config.json'], { ...this.#buildOptions(), reject: false });
    this.#kill = async () => {
      child.kill('SIGKILL');
      await child;
    };
    for (const stream of [child.stdout, child.stderr]) stream?.on('data', (chunk: Buffer) => (this.#output += chunk));
  }

  /** Waits while the server is down or has no leader. Any other response is final, so a missing key fails at once. */
  protected async request<T>(path: string, body?: unknown): Promise<T> {
    const write = body === undefined ? {} : { method: 'PUT', body: JSON.stringify(body) };
    const { ok, status, text } = await eventually(`${this.url} serves ${path}`, async () => {
      const response = await fetch(`${this.url}/v1/${path}`, { ...write, headers: this.headers });
      const text = await response.text();
      if (response.status >= 500) throw new Error(text);
      return { ok: response.ok, status: response.status, text };
    });
    if (!ok) throw new Error(`${path}: ${status} ${text}`);
    return JSON.parse(text || 'null');
  }

  #buildOptions() {
    const env = {
      PATH: process.env.PATH ?? '',
      HOME: this.directory,
      CHECKPOINT_DISABLE: '1',
      CONSUL_HTTP_ADDR: this.url,
      NOMAD_ADDR: this.url,
      VAULT_ADDR: this.url,
      // Autopilot would wait at least ten seconds before it makes a new server a voter.
      VAULT_RAFT_AUTOPILOT_DISABLE: '1',
      // Without an address, a library in Vault may start a D-Bus daemon and leave it running.
      DBUS_SESSION_BUS_ADDRESS: '/dev/null',
    };
    return { cwd: this.directory, env, extendEnv: false };
  }
}

/** Consul and Nomad find their peers by gossip. */
abstract class GossipServer extends Server {
  protected peers: readonly string[] = [];

  async bootstrapWith(other: this): Promise<void> {
    other.peers = [`${HOST}:${this.ports.gossip}`];
    await this.start(2);
    await other.start(2);
  }

  async countVoters(): Promise<number> {
    const { Servers } = await this.request<{ Servers: { Voter: boolean }[] }>('operator/raft/configuration');
    return Servers.filter(({ Voter }) => Voter).length;
  }
}

export class ConsulServer extends GossipServer {
  async start(clusterSize: number): Promise<void> {
    const { http, raft, gossip } = this.ports;
    this.launch('consul', ['agent', '-config-file'], {
      node_name: `server-${http}`,
      data_dir: this.dataDirectory,
      bind_addr: HOST,
      client_addr: HOST,
      ports: { http, server: raft, serf_lan: gossip, serf_wan: -1, dns: -1 },
      disable_update_check: true,
      server: true,
      bootstrap_expect: clusterSize,
      retry_join: this.peers,
      retry_interval: '1s',
      performance: { raft_multiplier: 2 },
    });
    await this.request('agent/self');
  }

  put(key: string, value: string): Promise<unknown> {
    return this.request(`kv/${key}`, value);
  }

  get(key: string): Promise<string> {
    return this.request(`kv/${key}?raw&consistent`);
  }
}

export class NomadServer extends GossipServer {
  async start(clusterSize: number): Promise<void> {
    const { http, raft, gossip, unused } = this.ports;
    this.launch('nomad', ['agent', '-config'], {
      name: `server-${http}`,
      data_dir: this.dataDirectory,
      bind_addr: HOST,
      advertise: { http: HOST, rpc: HOST, serf: HOST },
      ports: { http, rpc: raft, serf: gossip },
      disable_update_check: true,
      // With the default address, Nomad would contact a Consul that runs on this host.
      consul: { address: `${HOST}:${unused}`, auto_advertise: false, server_auto_join: false, client_auto_join: false },
      server: {
        enabled: true,
        bootstrap_expect: clusterSize,
        server_join: { retry_join: this.peers, retry_interval: '1s' },
      },
    });
    await this.request('agent/self');
  }

  put(key: string, value: string): Promise<unknown> {
    return this.request(`var/${key}`, { Items: { value } });
  }

  async get(key: string): Promise<string> {
    return (await this.request<{ Items: { value: string } }>(`var/${key}`)).Items.value;
  }
}

export class VaultServer extends Server {
  #unsealKey: string | undefined;

  /** Also unseals the server, if it is initialized. */
  async start(): Promise<void> {
    const { http, raft } = this.ports;
    this.launch('vault', ['server', '-config'], {
      api_addr: this.url,
      cluster_addr: `https://${HOST}:${raft}`,
      disable_mlock: true,
      listener: { tcp: { address: `${HOST}:${http}`, cluster_address: `${HOST}:${raft}`, tls_disable: true } },
      storage: { raft: { path: this.dataDirectory, performance_multiplier: '2' } },
    });
    if (this.#unsealKey !== undefined) await this.#unseal();
  }

  async bootstrapWith(other: this): Promise<void> {
    await Promise.all([this.start(), other.start()]);
    const shares = { secret_shares: 1, secret_threshold: 1 };
    const { keys, root_token } = await this.request<{ keys: string[]; root_token: string }>('sys/init', shares);
    this.#unsealKey = keys[0];
    this.headers = { 'x-vault-token': root_token };
    await this.#unseal();
    await this.request('sys/mounts/secret', { type: 'kv' });
    await other.request('sys/storage/raft/join', { leader_api_addr: this.url });
    await other.request('sys/unseal', { key: this.#unsealKey });
  }

  put(key: string, value: string): Promise<unknown> {
    return this.request(`secret/${key}`, { value });
  }

  async get(key: string): Promise<string> {
    return (await this.request<{ data: { value: string } }>(`secret/${key}`)).data.value;
  }

  async countVoters(): Promise<number> {
    type Configuration = { data: { config: { servers: { voter: boolean }[] } } };
    const { data } = await this.request<Configuration>('sys/storage/raft/configuration');
    return data.config.servers.filter(({ voter }) => voter).length;
  }

  async #unseal(): Promise<void> {
    await this.request('sys/unseal', { key: this.#unsealKey });
    await this.request('sys/health?standbycode=503');
  }
}
