/**
 * Measures what a Node program sees at an everyday rate, with each system's own client and three nodes without TLS.
 *
 *   node bench/own-clients.ts [--rounds N] [--seconds S] [--warm-up S]
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, openClient } from './support/clients.ts';
import type { Cluster } from './support/compared-cluster.ts';
import { printSetup, withClusters } from './support/comparison.ts';
import { Distance } from './support/distance.ts';
import {
  alternate,
  computeMedian,
  formatMedians,
  type Pair,
  parseSettings,
  printHeader,
  printRow,
  type System,
} from './support/rounds.ts';
import { KEY, VALUE } from './support/workload.ts';

const CALLS_PER_SECOND = 50;
const ROUND_TRIP_MS = 30;

type Call = () => Promise<unknown>;

const { settings } = parseSettings();
printSetup(settings);
printHeader(['median, ms', 'raft', 'etcd', 'raft ÷ etcd']);

await withClusters({}, async (clusters) => {
  using stack = new DisposableStack();
  const clients = await openClients(clusters, stack);
  await compare('put', (system) => timeCalls(() => clients[system].put(KEY, VALUE)));
  await compare('get', (system) => timeCalls(() => clients[system].get(KEY)));
});

const distance = new Distance(ROUND_TRIP_MS);
try {
  await withClusters({ distance }, async (clusters) => {
    using stack = new DisposableStack();
    const clients = await openClients(clusters, stack);
    const reads = { raft: await openReader(clusters.raft, stack), etcd: await openReader(clusters.etcd, stack) };
    await compare(`get at a follower ${ROUND_TRIP_MS} ms away, beside writes`, async (system) => {
      const [readMs] = await Promise.all([timeCalls(reads[system]), timeCalls(() => clients[system].put(KEY, VALUE))]);
      return readMs;
    });
  });
} finally {
  distance.end();
}

/** Returns warmed-up clients that call the leaders. */
async function openClients(clusters: Pair<Cluster>, stack: DisposableStack): Promise<Pair<Client>> {
  const open = async (cluster: Cluster): Promise<Client> => {
    const client = stack.adopt(openClient(await cluster.findTarget()), ({ close }) => close());
    const endMs = performance.now() + 1000 * settings.warmUpSeconds;
    while (performance.now() < endMs) await client.put(KEY, VALUE).then(() => client.get(KEY));
    return client;
  };
  return { raft: await open(clusters.raft), etcd: await open(clusters.etcd) };
}

/** raft's client would move on to the leader, so its follower gets plain HTTP requests. */
async function openReader(cluster: Cluster, stack: DisposableStack): Promise<Call> {
  const target = await cluster.findTarget();
  const urls = target.urls.slice(1, 2);
  if (cluster.system === 'etcd') {
    const client = stack.adopt(openClient({ ...target, urls }), ({ close }) => close());
    return () => client.get(KEY);
  }
  return async () => {
    const body = await (await fetch(`${urls[0]}/kv/${KEY}`, { redirect: 'error' })).text();
    if (body !== VALUE) throw new Error(`The follower answered ${body}`);
  };
}

async function compare(title: string, measure: (system: System) => Promise<number>): Promise<void> {
  printRow([title, ...formatMedians(await alternate(settings.rounds, measure), (ms) => ms, 2)]);
}

/** Makes one call at a time, after random pauses, and returns the median of their durations. */
async function timeCalls(call: Call): Promise<number> {
  const durationsMs: number[] = [];
  const endMs = performance.now() + 1000 * settings.seconds;
  while (performance.now() < endMs) {
    await sleep((-1000 * Math.log(1 - Math.random())) / CALLS_PER_SECOND);
    const startMs = performance.now();
    await call();
    durationsMs.push(performance.now() - startMs);
  }
  return computeMedian(durationsMs);
}
