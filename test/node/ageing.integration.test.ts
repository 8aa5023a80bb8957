import { Agent, request } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { getHeapSpaceStatistics } from 'node:v8';
import { expect, it, onTestFinished } from 'vitest';
import {
  createClient,
  KvMachine,
  nodeId,
  type RaftClient,
  type RaftNode,
  type StartNodeOptions,
  startNode,
} from '../../src/index.ts';
import { SESSIONS_MAX } from '../../src/lib/limits.ts';
import { KvHistory } from '../../src/machines/kv/kv-history.ts';
import { eventually } from '../support/eventually.ts';
import { measureHeap } from '../support/heap.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { scaled } from '../support/scale.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const ROUNDS = scaled(5, 60);
const WATCHERS = 30;

/** The compiler's data, the offsets of log entries and the statistics still grow for a while after the second round. */
const MARGIN_BYTES = scaled(3.5, 8) * 1024 * 1024;

const PATIENT = { timeoutMs: 60_000 };

function start(options: Partial<StartNodeOptions>): Promise<RaftNode> {
  // The history is small, so that it is full after the first round.
  const machine = () => new KvMachine(new KvHistory({ changesMax: 1_000 }));
  const logger = { info() {}, warn() {} };
  return startNode({
    machine,
    dataDir: temporaryDirectory(),
    electionTimeoutMs: 3_000,
    // Each watched change waits for a heartbeat, which tells the followers that it is committed.
    heartbeatMs: 10,
    logger,
    ...options,
  });
}

async function repeat(count: number, inFlight: number, run: (n: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const work = async () => {
    while (next < count) await run(next++);
  };
  await Promise.all(Array.from({ length: inFlight }, work));
}

/** Sends one command in each of many new sessions, as `raft kv put` does. */
async function openSessions(client: RaftClient, round: number, count: number): Promise<void> {
  const { url } = await client.leader();
  const agent = new Agent({ keepAlive: true });
  const { index } = await client.put('session', '');
  await repeat(count, 100, async (n) => {
    const session = (round * SESSIONS_MAX + n).toString(16).padStart(32, '0');
    const headers = {
      'raft-session': session,
      'raft-sequence': 1,
      'raft-acknowledged': 1,
      'raft-session-opened': index,
    };
    const status = await new Promise((resolve, reject) =>
      request(`${url}/raft/command`, { method: 'POST', agent, headers }, (response) =>
        response.resume().on('end', () => resolve(response.statusCode)),
      )
        .on('error', reject)
        .end('put session x'),
    );
    expect(status).toBe(200);
  });
  agent.destroy();
}

/** Adds a member, lets every node lead, and removes the member again. */
async function changeLeadersAndMembers(client: RaftClient, nodes: readonly RaftNode[], id: number): Promise<void> {
  await using guest = await start({ listen: '127.0.0.1:0', join: nodes.map(({ url }) => url), id });
  for (const node of [guest, ...nodes]) {
    await eventually(`node ${node.id} leads`, () => client.transferLeadership(nodeId(node.id)));
    await client.put('leader', node.id);
  }
  const voters = nodes.map((node) => ({ id: nodeId(node.id), url: node.url }));
  await client.changeConfiguration({ voters, learners: [], expectIndex: null, isForced: false });
}

async function useLeases(client: RaftClient, n: number, signal: AbortSignal): Promise<void> {
  await using _lock = await client.lock(`lock/${n % 10}`, { signal, ttlMs: 60_000 });
  await using registration = await client.register(`service/${n}`, 'up', { ttlMs: 60_000 });
  for await (const _ of client.watch({ key: `service/${n}`, from: registration.index, signal })) break;
}

/**
 * Returns the lowest of several readings, because heartbeats and finalizers hold memory for a moment. Leaves out
 * machine code, which grows as long as the compiler finds functions to optimize.
 */
async function measureData(): Promise<number> {
  const readings: number[] = [];
  while (readings.length < 4) {
    await delay(200);
    const heapBytes = measureHeap();
    const code = getHeapSpaceStatistics().find((space) => space.space_name === 'code_space');
    readings.push(heapBytes - (code?.space_used_size ?? 0));
  }
  return Math.min(...readings);
}

it('three nodes and a client use no more memory as they age', { timeout: scaled(600_000, 3_600_000) }, async () => {
  const peers = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`);
  const nodes = await Promise.all(peers.map((listen) => start({ listen, peers })));
  for (const node of nodes) onTestFinished(node.stop);
  const client = createClient({ servers: peers, ...PATIENT });
  onTestFinished(() => client.close());
  const { signal } = new AbortController();

  // These watches stay open through all rounds.
  const from = (await client.put('start', '')).index;
  const seenIndexes = Array.from({ length: WATCHERS }, () => 0);
  const watches = seenIndexes.map(async (_, n) => {
    for await (const { index } of client.watch({ key: 'watched', from, signal })) seenIndexes[n] = index;
  });
  const change = async (value: string) => {
    const { index } = await client.put('watched', value, { signal });
    await eventually('all watches have seen the change', () => seenIndexes.every((seen) => seen >= index) || undefined);
  };

  const heaps: number[] = [];
  for (let round = 1; round <= ROUNDS; round++) {
    // The first round fills the table of sessions. From then on, each new session evicts one.
    await openSessions(client, round, round === 1 ? SESSIONS_MAX : 1_000);
    await repeat(20_000, 200, () => client.get('session', { signal }));
    await repeat(1_000, 100, (n) => client.put(`key/${n % 10}`, 'value', { signal }));
    await repeat(40, 20, (n) => useLeases(client, n, signal));
    await changeLeadersAndMembers(client, nodes, 100 + round);
    // A large change overflows the buffer of a response. These also flush the small entries from the nodes' caches.
    await repeat(100, 1, () => change('large'.repeat(3_400)));
    await repeat(20, 1, () => change('small'));
    heaps.push(await measureData());
  }
  client.close();
  await Promise.all(watches);

  const [, young = 0] = heaps;
  expect(Number(heaps.at(-1)) - young, `the heap after each round: ${heaps.join(', ')}`).toBeLessThan(MARGIN_BYTES);
});
