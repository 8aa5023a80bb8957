/**
 * Measures keys with a deadline on three nodes: their reads and renewals, and a million that are overdue after an outage.
 *
 *   node bench/deadlines.ts [CHECKOUT] [rates|backlog…] [--rounds N] [--seconds S]
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RaftClient } from '../src/index.ts';
import { DAY_MS } from '../src/lib/time.ts';
import { createDirectory } from './support/cleanup.ts';
import { Cluster } from './support/compared-cluster.ts';
import { readCpuMs } from './support/cpu-time.ts';
import { fetchJson, waitFor } from './support/fill.ts';
import { CHECKOUT, importRaft, parseCheckout } from './support/raft.ts';
import { computeMedian, parseSettings, printHeader, printRow } from './support/rounds.ts';
import { runWrk } from './support/server-load.ts';
import { PROBE_PREFIX, readUsage, takeLongestPauseMs } from './support/size-probe.ts';
import { KEY, VALUE } from './support/workload.ts';

const SECTIONS = { rates: compareRates, backlog: compareBacklogs };
const BACKLOG_KEYS = 1_000_000;
const TRANSACTION_KEYS = 500;
const IN_FLIGHT = 64;

const { settings, positionals } = parseSettings();
const checkouts = [CHECKOUT, ...positionals.filter((word) => !(word in SECTIONS)).map(parseCheckout)];
printHeader(['', 'this build', ...checkouts.slice(1)]);
for (const [name, section] of Object.entries(SECTIONS))
  if (positionals.includes(name) || !positionals.some((word) => word in SECTIONS)) await section();

async function connect(cluster: Cluster, checkout: string): Promise<RaftClient> {
  const { createClient } = await importRaft(checkout);
  return createClient({ servers: cluster.nodes.map(({ url }) => url), timeoutMs: 60_000 });
}

/** Other keys expire meanwhile, as in a store of sessions. */
async function compareRates(): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const builds = [];
  for (const checkout of checkouts) {
    const cluster = stack.use(await Cluster.create('raft', { checkout }));
    await cluster.start();
    builds.push({
      cluster,
      client: stack.use(await connect(cluster, checkout)),
      leader: await cluster.waitForLeader(),
    });
  }
  type Build = (typeof builds)[number];
  const { seconds } = settings;
  const read = async ({ client }: Build, url: string) => {
    await client.put(KEY, VALUE, { ttlMs: DAY_MS });
    const startMs = Date.now() + 100;
    const changes = Array.from({ length: 100 * seconds }, (_, i) => ({
      key: `brief/${i}`,
      expiresAtMs: startMs + 10 * i,
    }));
    await client.transaction({ changes: changes.map((change) => ({ op: 'put', value: '', ...change })) });
    return (await runWrk(url, { kind: 'read', inFlight: IN_FLIGHT, seconds })).perSecond;
  };
  const renew = async ({ client, cluster }: Build) => {
    const [endMs, cpuMs] = [performance.now() + 1_000 * seconds, readCpuMs(cluster)];
    let count = 0;
    const work = async () => {
      while (performance.now() < endMs) await client.put(`session/${count++ % 10_000}`, VALUE, { ttlMs: DAY_MS });
    };
    await Promise.all(Array.from({ length: IN_FLIGHT }, work));
    return (1_000 * (readCpuMs(cluster) - cpuMs)) / count;
  };
  const rows: Record<string, (build: Build) => Promise<number>> = {
    'gets/s at the leader': (build) => read(build, build.leader.url),
    'gets/s at a follower': (build) =>
      read(build, build.cluster.nodes.find((node) => node !== build.leader)?.url ?? ''),
    'CPU time of a renewal on all nodes, µs': renew,
  };
  for (const [title, measure] of Object.entries(rows)) {
    const series = builds.map((build) => ({ build, figures: [] as number[] }));
    // The first two rounds warm up.
    for (let round = 0; round < settings.rounds + 2; round++)
      for (const { build, figures } of round % 2 === 0 ? series : series.toReversed())
        figures.push(await measure(build));
    printRow([title, ...series.map(({ figures }) => computeMedian(figures.slice(2)).toFixed(0))]);
  }
}

async function compareBacklogs(): Promise<void> {
  const results: Record<string, number | string>[] = [];
  for (const checkout of checkouts) results.push(await measureBacklog(checkout));
  for (const title of Object.keys(results[0] ?? {})) printRow([title, ...results.map((result) => result[title] ?? '')]);
}

async function measureBacklog(checkout: string): Promise<Record<string, number | string>> {
  // The hours of the outage are a step of the clocks.
  const preload = join(createDirectory(), 'outage.cjs');
  writeFileSync(
    preload,
    `const { now } = Date; process.on('SIGWINCH', () => { Date.now = () => now() + ${2 * DAY_MS}; });`,
  );
  const prefix = [...PROBE_PREFIX.slice(0, -1), `${PROBE_PREFIX.at(-1)} --require=${JSON.stringify(preload)}`];
  await using cluster = await Cluster.create('raft', { checkout, prefix });
  await cluster.start();
  using client = await connect(cluster, checkout);
  const takePauseMs = async (nodes = cluster.nodes) =>
    Math.round(Math.max(...(await Promise.all(nodes.map(takeLongestPauseMs)))));
  await writeSessions(client);
  await takePauseMs();
  await writeSessions(client);
  const renewalPauseMs = await takePauseMs();
  const privateMib = Math.round(readUsage(await cluster.waitForLeader()).privateMib);

  // The quorum is lost, and returns. After a restart, the replay of the log would come on top.
  const leader = await cluster.waitForLeader();
  const survivors = cluster.nodes.filter((node) => node !== leader);
  survivors[0]?.signal('SIGSTOP');
  await leader.kill();
  for (const node of survivors) node.signal('SIGWINCH');
  await sleep(2_000);
  survivors[0]?.signal('SIGCONT');
  const findLeader = (node: Cluster['nodes'][number]) =>
    cluster.fetchStatus(node).then(({ isLeader, term }) => (isLeader ? { url: node.url, term } : Promise.reject()));
  const { url, term } = await waitFor(() => Promise.any(survivors.map(findLeader)), 20);
  const electedAtMs = performance.now();
  const time = (work: Promise<unknown>, fromMs = electedAtMs) =>
    work.then(() => Math.round(performance.now() - fromMs));
  const read = fetch(`${url}/kv/${toSessionKey(0)}`);
  const [readMs, writeMs] = await Promise.all([
    time(read),
    time(fetch(`${url}/kv/other`, { method: 'PUT', body: '1' })),
  ]);
  await takePauseMs(survivors);

  await client.put('short', '', { ttlMs: 1_000 });
  const isGone = async () => (await client.get('short', { consistency: 'stale' })) === undefined;
  const dueAtMs = performance.now() + 1_000;
  const shortMs = await time(
    sleep(1_000).then(() => waitFor(isGone, 10)),
    dueAtMs,
  );
  const isDrained = async () =>
    (await fetchJson<{ items: unknown[] }>(`${url}/kv/?prefix=session/&limit=1&consistency=stale`)).items.length === 0;
  const writesMs: number[] = [];
  while (!(await isDrained())) {
    writesMs.push(await time(client.put('other', ''), performance.now()));
    await sleep(100);
  }
  const drainedMs = Math.round(performance.now() - electedAtMs);
  return {
    'longest turn while each key is renewed, ms': renewalPauseMs,
    "the leader's private memory after that, MiB": privateMib,
    'read of an overdue key after the election, ms': `${readMs} (status ${(await read).status})`,
    'write of another key, ms': writeMs,
    'delay of a new key with a TTL of 1 s, ms': shortMs,
    'until all have expired, ms': drainedMs,
    'median write meanwhile, ms': computeMedian(writesMs),
    'longest turn meanwhile, ms': await takePauseMs(survivors),
    'further elections': (await Promise.any(survivors.map(findLeader))).term - term,
  };
}

/** The multiplication scatters the keys, as random IDs would be. */
function toSessionKey(number: number): string {
  return `session/${Math.imul(number, 0x9e3779b1) >>> 0}`;
}

/** Each key gets a deadline of its own, as if it had been written alone. */
async function writeSessions(client: RaftClient): Promise<void> {
  for (let first = 0; first < BACKLOG_KEYS; first += TRANSACTION_KEYS) {
    const changes = Array.from({ length: TRANSACTION_KEYS }, (_, i) => ({
      key: toSessionKey(first + i),
      ttlMs: DAY_MS + i,
    }));
    await client.transaction({ changes: changes.map((change) => ({ op: 'put', value: 'x', ...change })) });
  }
}
