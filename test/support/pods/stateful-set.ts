// Runs the pods of deploy/kubernetes/statefulset.yaml as a kubelet would. It must run as root of its own user, network,
// mount and pid namespaces: it creates a bridge, replaces /etc/hosts, and leaves its processes to die with it.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parse } from 'yaml';
import { requirePresent } from '../../../src/lib/assert.ts';

const RUN = fileURLToPath(new URL('../../../bin/run.js', import.meta.url));
const EMBEDDED_NODE = fileURLToPath(new URL('embedded-node.mjs', import.meta.url));
const MANIFEST = parse(readFileSync(new URL('../../../deploy/kubernetes/statefulset.yaml', import.meta.url), 'utf8'));

interface Container {
  readonly command: readonly string[];
  readonly args?: readonly string[];
  readonly env: readonly { readonly name: string; readonly value: string }[];
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
  readonly livenessProbe: { readonly httpGet: { readonly path: string; readonly port: string } };
  readonly readinessProbe: Container['livenessProbe'];
}

const CONTAINER: Container = MANIFEST.spec.template.spec.containers[0];

export interface Pod {
  readonly name: string;
  /** The last byte of its IP address. */
  readonly host: number;
  /** Holds the network namespace and the host name, which outlive a container. */
  readonly sandbox: ChildProcess;
  container?: ChildProcess;
  log: string;
  restarts: number;
  isDeleted: boolean;
}

function run(script: string): void {
  execFileSync('sh', ['-ec', script]);
}

export class StatefulSet {
  readonly replicas: number = MANIFEST.spec.replicas;
  readonly pods = new Map<number, Pod>();
  readonly #directory: string;
  #lastHost = 1;

  /** `directory/tls` stands for the Secret. */
  constructor(directory: string) {
    this.#directory = directory;
    writeFileSync(join(directory, 'hosts'), '');
    writeFileSync(join(directory, 'nsswitch.conf'), 'hosts: files\n');
    for (const name of ['hosts', 'nsswitch.conf'])
      execFileSync('mount', ['--bind', join(directory, name), `/etc/${name}`]);
    run('ip link set lo up; ip link add pods type bridge; ip address add 10.0.0.1/24 dev pods');
    run('ip link set pods address 02:00:00:00:00:01 up');
  }

  getPod(ordinal: number): Pod {
    return requirePresent(this.pods.get(ordinal), `pod ${ordinal}`);
  }

  getVolume(ordinal: number): string {
    return join(this.#directory, `volume-${ordinal}`);
  }

  /** The container's variables, with each mount path replaced by the directory of its volume. */
  getEnv(ordinal: number): Record<string, string> {
    const toHostPath = (value: string) => {
      const mount = CONTAINER.volumeMounts.find(({ mountPath }) => value.startsWith(mountPath));
      if (mount === undefined) return value;
      const volume = mount.name === 'data' ? this.getVolume(ordinal) : join(this.#directory, mount.name);
      return value.replace(mount.mountPath, volume);
    };
    const variables = Object.fromEntries(CONTAINER.env.map(({ name, value }) => [name, toHostPath(value)]));
    return { PATH: process.env.PATH ?? '', RESOLV_MULTI: 'on', ...variables };
  }

  /** Starts a pod, by default at an unused address. Its name resolves only after `publishNames`. */
  async create(ordinal: number, { host = this.#allocateHost(), isCutOff = false } = {}): Promise<void> {
    const name = `${MANIFEST.metadata.name}-${ordinal}`;
    const sandbox = spawn('unshare', ['--net', '--uts', 'sh', '-ec', `hostname ${name}; echo; exec cat`]);
    await once(sandbox.stdout, 'data');
    // The hardware address follows the IP address, so that no neighbor cache is stale if an address is reused.
    const mac = `02:00:00:00:00:${host.toString(16).padStart(2, '0')}`;
    run(`ip link add ${name} type veth peer name eth0 address ${mac} netns ${sandbox.pid}
      nsenter -t ${sandbox.pid} -n sh -ec 'ip link set lo up; ip address add 10.0.0.${host}/24 dev eth0; ip link set eth0 up'
      ip link set ${name} master pods ${isCutOff ? 'down' : 'up'}`);
    mkdirSync(join(this.getVolume(ordinal), 'lost+found'), { recursive: true });
    const pod = { name, host, sandbox, log: '', restarts: 0, isDeleted: false };
    this.pods.set(ordinal, pod);
    this.#startContainer(ordinal, pod);
  }

  #allocateHost(): number {
    do this.#lastHost = this.#lastHost === 254 ? 2 : this.#lastHost + 1;
    while ([...this.pods.values()].some(({ host }) => host === this.#lastHost));
    return this.#lastHost;
  }

  /** Each container is process 1 of its own pid namespace, so a stale lock has the pid of the next container. */
  #startContainer(ordinal: number, pod: Pod): void {
    const [, ...args] = [...CONTAINER.command, ...(CONTAINER.args ?? [])];
    const program = process.env.POD_NODES === 'startNode' ? [EMBEDDED_NODE] : [RUN, ...args];
    const isolation = ['-t', String(pod.sandbox.pid), '-n', '-u', 'unshare', '--pid', '--fork', '--mount-proc'];
    const options = { env: this.getEnv(ordinal), detached: true };
    const container = spawn('nsenter', [...isolation, process.execPath, ...program], options);
    pod.container = container;
    for (const output of [container.stdout, container.stderr]) output.on('data', (text) => (pod.log += text));
    container.once('close', () => {
      if (pod.isDeleted) return;
      pod.restarts++;
      this.#startContainer(ordinal, pod);
    });
  }

  /** With SIGKILL, the machine is lost: the network goes first, so that no peer sees its connections close. */
  async delete(ordinal: number, signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    const pod = this.getPod(ordinal);
    const container = requirePresent(pod.container, 'a container');
    pod.isDeleted = true;
    if (signal === 'SIGKILL') run(`ip link set ${pod.name} down`);
    process.kill(-requirePresent(container.pid, 'a process'), signal);
    await once(container, 'close');
    run(`ip link delete ${pod.name}`);
    pod.sandbox.kill('SIGKILL');
    this.pods.delete(ordinal);
  }

  async loseVolume(ordinal: number): Promise<void> {
    await this.delete(ordinal, 'SIGKILL');
    rmSync(this.getVolume(ordinal), { recursive: true });
  }

  /** Kills the container, which restarts in the same pod. */
  async crash(ordinal: number): Promise<void> {
    const container = requirePresent(this.getPod(ordinal).container, 'a container');
    process.kill(-requirePresent(container.pid, 'a process'), 'SIGKILL');
    await once(container, 'close');
  }

  reconnect(ordinal: number): void {
    run(`ip link set ${this.getPod(ordinal).name} up`);
  }

  /** Updates the names of the headless service, for all pods whether they are ready or not. */
  publishNames(): void {
    const service = MANIFEST.spec.serviceName;
    const lines = [...this.pods.values()].map(({ host, name }) => `10.0.0.${host} ${name}.${service} ${service}\n`);
    writeFileSync(join(this.#directory, 'hosts'), lines.join(''));
  }

  /** Like the kubelet, connects to the pod's address without a certificate, and does not verify the server's. */
  probe(ordinal: number, kind: 'livenessProbe' | 'readinessProbe'): Promise<{ status: number; body: string }> {
    const { path, port } = CONTAINER[kind].httpGet;
    const portNumber = CONTAINER.ports.find(({ name }) => name === port)?.containerPort;
    const url = `https://10.0.0.${this.getPod(ordinal).host}:${portNumber}${path}`;
    return new Promise((resolve, reject) => {
      get(url, { rejectUnauthorized: false, agent: false, signal: AbortSignal.timeout(2_000) }, (response) => {
        const status = response.statusCode ?? 0;
        response.toArray().then((chunks) => resolve({ status, body: chunks.join('') }), reject);
      }).on('error', reject);
    });
  }

  /** Runs a command with the variables of the first pod, as `kubectl exec` does. Resolves with all its output. */
  async exec(...args: readonly string[]): Promise<{ code: number; output: string }> {
    const child = spawn(process.execPath, [RUN, ...args], { env: this.getEnv(0) });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
    const [code] = await once(child, 'close');
    return { code, output };
  }
}
