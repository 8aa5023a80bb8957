/**
 * What six operations on a large store cost the leader of three nodes, with default timeouts, beside etcd.
 *
 *   npm run build && npx tsx bench/size.ts [--system raft|etcd] [size…]      DIR=where the data goes (a real disk)
 */
import { execFile } from 'node:child_process';
import { readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs, promisify } from 'node:util';
import { killOnExit } from './cleanup.ts';
import { openEtcd3 } from './clients.ts';
import { buildEtcdCommand, Cluster, findFreePorts, Node } from './compared-cluster.ts';
import { plainEnvironment, raftArguments } from './raft.ts';
import { printHeader, printRow, type System } from './rounds.ts';
import { collectGarbage, PROBE_PREFIX, readUsage, resetPeak, takeLongestPauseMs } from './size-probe.ts';

interface Size {
  readonly keys: number;
  readonly valueBytes: number;
  /** The keys in one transaction. */
  readonly batchKeys: number;
}

const SIZES: Readonly<Record<string, Size>> = {
  '100MB': { keys: 10_000, valueBytes: 10_000, batchKeys: 100 },
  '500MB': { keys: 50_000, valueBytes: 10_000, batchKeys: 100 },
  '1GB': { keys: 100_000, valueBytes: 10_000, batchKeys: 100 },
  '120k': { keys: 120_000, valueBytes: 64, batchKeys: 1_000 },
  '1200k': { keys: 1_200_000, valueBytes: 64, batchKeys: 1_000 },
};

const ETCD_TRANSACTION_KEYS_MAX = 125;
/** Below the 4 MiB that a gRPC client accepts. An item takes up to `ETCD_ITEM_BYTES` besides its value. */
const ETCD_PAGE_BYTES = 3_000_000;
const ETCD_ITEM_BYTES = 50;
const WAIT_MS_MAX = 30 * 60_000;

async function measureSize(system: System, size: Size): Promise<void> {
  const isRaft = system === 'raft';
  await using cluster = await Cluster.create(system, { prefix: isRaft ? PROBE_PREFIX : [] });
  await cluster.start();
  await fill(cluster, size);
  const output = join(cluster.directory, 'output');
  const collect = (node: Node) => (isRaft ? collectGarbage(node) : undefined);
  /** A new process has spent all its CPU time on starting and catching up. */
  const printStarted = async (name: string, node: Node, beforeMib?: number) => {
    const { peakMib, cpuSeconds } = readUsage(node);
    await collect(node);
    const memory = [beforeMib, peakMib, readUsage(node).rssMib].map((mib) => mib?.toFixed(0) ?? '');
    printRow([name, '', '', ...memory, cpuSeconds.toFixed(1)]);
  };

  if (isRaft) await measure(cluster, 'snapshot', () => saveSnapshots(cluster));
  await measure(cluster, 'download', ({ url }) =>
    isRaft
      ? runRaft('snapshot', 'save', output, `--server=${url}`)
      : run('etcdctl', 'snapshot', 'save', output, `--endpoints=${url}`),
  );
  rmSync(output);
  if (isRaft) await measure(cluster, 'backup', ({ url }) => runRaft('backup', output, '--once', `--server=${url}`));
  await measure(cluster, 'listing', async ({ url }) => {
    const count = await (isRaft ? listRaft(url) : listEtcd(url, size));
    if (count !== size.keys) throw new Error(`${system} listed ${count} of ${size.keys} keys.`);
  });

  const member = await measure(cluster, 'new member', async (leader) =>
    startAndCatchUp(cluster, await createLearner(cluster, leader), leader),
  );
  await printStarted('(the new member)', member);

  const leader = await waitFor(() => cluster.waitForLeader());
  const follower = cluster.nodes.find((node) => node !== leader) ?? leader;
  await collect(follower);
  const beforeMib = readUsage(follower).rssMib;
  await measure(cluster, 'restart', async () => {
    await follower.kill();
    await startAndCatchUp(cluster, follower, leader);
  });
  await printStarted('(the restarted follower)', follower, beforeMib);
  await member.kill();
}

/** Prints what `operate` costs the node that leads when it begins. */
async function measure<T>(cluster: Cluster, name: string, operate: (leader: Node) => Promise<T>): Promise<T> {
  const leader = await waitFor(() => cluster.waitForLeader());
  const takePause = async () => (cluster.system === 'raft' ? (await takeLongestPauseMs(leader)).toFixed(0) : '');
  const fetchTerm = async () => (await waitFor(() => cluster.fetchStatus(leader))).term;
  const termBefore = await fetchTerm();
  await takePause();
  resetPeak(leader);
  const before = readUsage(leader);
  const result = await operate(leader);
  const after = readUsage(leader);
  // A pause at the very end can still cause an election.
  await sleep(1_000);
  const memory = [before.rssMib, after.peakMib, after.rssMib].map((mib) => mib.toFixed(0));
  const cpuSeconds = (after.cpuSeconds - before.cpuSeconds).toFixed(1);
  printRow([name, await takePause(), (await fetchTerm()) - termBefore, ...memory, cpuSeconds]);
  return result;
}

/** raft keeps overwriting keys until each node has begun its first snapshot. */
async function fill(cluster: Cluster, { keys, valueBytes, batchKeys }: Size): Promise<void> {
  const isRaft = cluster.system === 'raft';
  const { url } = await cluster.waitForLeader();
  const etcd = isRaft ? undefined : openEtcd3(url, undefined);
  const step = isRaft ? batchKeys : Math.min(batchKeys, ETCD_TRANSACTION_KEYS_MAX);
  const value = 'x'.repeat(valueBytes);
  const hasSnapshots = () => listSnapshots(cluster).every((paths) => paths.length > 0);
  for (let first = 0; first < keys || (isRaft && !hasSnapshots()); first += step) {
    // The multiplication scatters the keys, as random ids would be.
    const batch = Array.from({ length: step }, (_, i) => `size/${Math.imul((first + i) % keys, 0x9e3779b1) >>> 0}`);
    await waitFor(async () => {
      if (etcd !== undefined) {
        const puts = batch.map((key) => ({ request_put: { key: Buffer.from(key), value: Buffer.from(value) } }));
        return await etcd.kv.txn({ success: puts });
      }
      const body = JSON.stringify({ op: 'txn', changes: batch.map((key) => ({ op: 'put', key, value })) });
      return await fetchJson(`${url}/raft/command`, { method: 'POST', body });
    });
  }
  etcd?.close();
  if (isRaft) await waitFor(async () => listSnapshots(cluster).flat().every(isComplete));
}

/**
 * No command asks for a snapshot, but a node saves one when its newest is missing. All do so at once, as under load.
 * The hidden file comes back meanwhile, so that the log is compacted and a new member needs a snapshot.
 */
async function saveSnapshots(cluster: Cluster): Promise<void> {
  await cluster.waitForWrite(cluster.nodes);
  await waitFor(() => cluster.waitForLeader());
  await Promise.all(
    listSnapshots(cluster).map(async (paths, position) => {
      const newest = paths.at(-1) ?? '';
      const hidden = join(cluster.directory, `hidden-${position}`);
      const findNewer = () => listSnapshots(cluster)[position]?.find((path) => path > newest) ?? '';
      renameSync(newest, hidden);
      await waitFor(async () => findNewer() !== '', 20);
      renameSync(hidden, newest);
      await waitFor(async () => isComplete(findNewer()));
    }),
  );
}

function listSnapshots({ directory, nodes }: Cluster): string[][] {
  return nodes.map((_, position) => {
    const dataDir = join(directory, String(position + 1));
    const names = readdirSync(dataDir).includes('snapshots') ? readdirSync(join(dataDir, 'snapshots')) : [];
    return names.sort().map((name) => join(dataDir, 'snapshots', name));
  });
}

function isComplete(snapshotPath: string): boolean {
  return snapshotPath.endsWith('.snapshot');
}

async function listRaft(url: string): Promise<number> {
  let count = 0;
  for (let path: string | null = '/kv/?prefix=size/'; path !== null; ) {
    const page: { items: unknown[]; next: string | null } = await waitFor(() => fetchJson(`${url}${path}`));
    count += page.items.length;
    path = page.next;
  }
  return count;
}

/** etcd counts all remaining keys for each page, so its pages are larger than raft's. */
async function listEtcd(url: string, { valueBytes }: Size): Promise<number> {
  const etcd = openEtcd3(url, undefined);
  const limit = Math.floor(ETCD_PAGE_BYTES / (valueBytes + ETCD_ITEM_BYTES));
  let count = 0;
  for (let key = Buffer.from('size/'), hasMore = true; hasMore; ) {
    const { kvs, more } = await etcd.kv.range({ key, range_end: Buffer.from('size0'), limit });
    count += kvs.length;
    key = Buffer.from(`${kvs.at(-1)?.key}\0`);
    hasMore = more;
  }
  etcd.close();
  return count;
}

async function createLearner({ system, directory }: Cluster, leader: Node): Promise<Node> {
  const [url = '', peerUrl = ''] = (await findFreePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const dataDir = join(directory, '4');
  if (system === 'raft') {
    const flags = ['--id=4', `--data-dir=${dataDir}`, `--listen=${new URL(url).host}`, `--join=${leader.url}`];
    return new Node(url, [...PROBE_PREFIX, process.execPath, ...raftArguments('node', 'run', '--learner', ...flags)]);
  }
  const add = ['member', 'add', '4', '--learner', `--peer-urls=${peerUrl}`, `--endpoints=${leader.url}`];
  const peers = /ETCD_INITIAL_CLUSTER="(.*)"/.exec(await waitFor(() => run('etcdctl', ...add)))?.[1] ?? '';
  const member = { id: 4, dataDir, url, peerUrl, advertisedUrl: peerUrl, httpUrl: url, tls: undefined };
  return new Node(url, [...buildEtcdCommand(member, peers), '--initial-cluster-state=existing']);
}

async function startAndCatchUp(cluster: Cluster, node: Node, leader: Node): Promise<Node> {
  const { index } = await waitFor(() => cluster.fetchStatus(leader));
  node.start();
  await waitFor(async () => (await cluster.fetchStatus(node)).index >= index);
  return node;
}

/** Repeats `attempt` while it rejects or returns false. */
async function waitFor<T>(attempt: () => Promise<T | false>, pauseMs = 500): Promise<T> {
  let cause: unknown;
  for (const endMs = performance.now() + WAIT_MS_MAX; performance.now() < endMs; await sleep(pauseMs)) {
    try {
      const result = await attempt();
      if (result !== false) return result;
    } catch (error) {
      cause = error;
    }
  }
  throw new Error(`This did not succeed in time: ${attempt}`, { cause });
}

async function fetchJson<T>(url: string, request?: RequestInit): Promise<T> {
  const response = await fetch(url, request);
  if (!response.ok) throw new Error(await response.text());
  return (await response.json()) as T;
}

async function run(program: string, ...args: readonly string[]): Promise<string> {
  const running = promisify(execFile)(program, args, { env: plainEnvironment() });
  killOnExit(running.child);
  return (await running).stdout;
}

function runRaft(...args: readonly string[]): Promise<string> {
  return run(process.execPath, ...raftArguments(...args));
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { system: { type: 'string' } },
});
const systems = (['raft', 'etcd'] as const).filter((system) => system === (values.system ?? system));
if (systems.length === 0) throw new Error(`--system must be raft or etcd, not "${values.system}".`);
const sizes = (positionals.length > 0 ? positionals : Object.keys(SIZES)).map((name) => {
  const size = SIZES[name];
  if (size === undefined) throw new Error(`Unknown size "${name}". The sizes are ${Object.keys(SIZES).join(', ')}.`);
  return { name, size };
});
for (const { name, size } of sizes) {
  for (const system of systems) {
    printHeader([`${system}, ${name}`, 'pause (ms)', 'elections', 'MiB before', 'peak', 'after', 'CPU (s)']);
    await measureSize(system, size);
  }
}
