import { describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { decodeSessionId } from '../../../src/raft/model/session-command.ts';
import { LOCAL } from '../../../src/raft/service.ts';
import type { SimCluster, SimClusterOptions } from '../../../src/testing/sim/cluster.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { scaled } from '../../support/scale.ts';
import { calmCluster, nextLeader, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

const timing = { heartbeatMs: 100, electionTimeoutMsMin: 1_000, electionTimeoutMsMax: 2_000 };
const PUT = encodeUtf8('put a 1');

const run = (cluster: SimCluster, ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);

async function start(size: number, options: Partial<SimClusterOptions> = {}) {
  const { cluster } = await calmCluster(size, { timing, ...options });
  await run(cluster, 2_500);
  const leader = requirePresent(cluster.findLeader(), 'a leader');
  const followers = cluster.nodes.filter((node) => node !== leader) as [SimNode, SimNode, ...SimNode[]];
  return { cluster, leader, followers, term: serverOf(leader).currentTerm() };
}

/** Strikes the leader while it writes. Returns the time until its successor has committed a write, and the terms. */
async function measureGap(cluster: SimCluster, leader: SimNode, fault: 'kill' | 'pause' | 'powerLoss', delayMs = 0) {
  const term = serverOf(leader).currentTerm();
  serverOf(leader)
    .command(PUT)
    .catch(() => {});
  await run(cluster, delayMs);
  const startMs = cluster.clock.nowMs();
  cluster[fault](leader);
  const successor = serverOf(await nextLeader(cluster, leader));
  expect(await outcomeOf(cluster, successor.command(PUT))).toHaveProperty('index');
  return { gapMs: cluster.clock.nowMs() - startMs, terms: successor.currentTerm() - term };
}

const SETTINGS = [3, 5, 7].flatMap((size) =>
  [
    { roundTripMs: 1, syncMs: 1 },
    { roundTripMs: 1, syncMs: 50 },
    { roundTripMs: 10, syncMs: 5 },
    { roundTripMs: 60, syncMs: 1 },
    { roundTripMs: 60, syncMs: 50 },
  ].map((each) => ({ size, ...each })),
);

it.each(SETTINGS)(
  '$size nodes with round trips of $roundTripMs ms and syncs of $syncMs ms replace a killed leader without a timeout',
  async ({ size, roundTripMs, syncMs }) => {
    const network = {
      delayMsMin: Math.floor(0.4 * roundTripMs),
      delayMsMax: Math.ceil(0.6 * roundTripMs),
      lossProbability: 0,
    };
    const results = [];
    for (let seed = 1; seed <= scaled(5, 31); seed++) {
      const { cluster, leader } = await start(size, { seed, network, diskMsMax: 0 });
      for (const node of cluster.nodes) node.syncMs = syncMs;
      results.push(await measureGap(cluster, leader, 'kill', (7 * seed) % (roundTripMs + syncMs + 1)));
    }
    const gapsMs = results.map(({ gapMs }) => gapMs).sort((a, b) => a - b);

    expect(gapsMs[gapsMs.length >> 1]).toBeLessThanOrEqual(8 * roundTripMs + 7 * syncMs + 20);
    // Followers that notice the exit at different times can split the vote, which is then repeated at once.
    expect(Math.max(...results.map(({ terms }) => terms))).toBeLessThanOrEqual(2);
  },
);

it.each(['pause', 'powerLoss'] as const)('after a %s, the followers still wait for their timeout', async (fault) => {
  const { cluster, leader } = await start(3);
  const { gapMs } = await measureGap(cluster, leader, fault);
  expect(gapMs).toBeGreaterThanOrEqual(timing.electionTimeoutMsMin - timing.heartbeatMs);
});

it('a leader that refuses new connections stays, because its own are open', async () => {
  const { cluster, leader, term } = await start(3);
  leader.refusesConnections = true;
  await run(cluster, 5_000);
  expect(cluster.nodes.map((node) => serverOf(node).currentTerm())).toEqual([term, term, term]);
});

describe.each([3, 5])('the callers of a follower among %d nodes', (size) => {
  const place = {
    session: decodeSessionId(new Uint8Array(16).fill(1)),
    sequence: 1,
    acknowledgedBelow: 1,
    openedAt: 0,
  };
  const INCREMENT = encodeUtf8('{"op":"increment","key":"n"}');
  const GET = encodeUtf8('get n');

  // The request is on its way, at the leader, or committed. Or the kill comes first, and is not noticed yet.
  it.each([-3, -1, 0, 1, 2, 3, 4, 6])('do not notice a kill %d ms after their requests', async (delayMs) => {
    const { cluster, leader, followers } = await start(size);
    if (delayMs < 0) cluster.kill(leader);
    await run(cluster, Math.max(0, -delayMs - 1));
    const [first, second] = followers.map(serverOf) as [ReturnType<typeof serverOf>, ReturnType<typeof serverOf>];
    const calls = Promise.all([
      first.command(INCREMENT, { place }),
      first.query(GET, 'linearizable'),
      second[LOCAL].query(GET, {}),
    ]);
    const plainWrite = second.command(PUT).catch(({ code }) => code);
    await run(cluster, Math.max(0, delayMs));
    if (delayMs >= 0) cluster.kill(leader);

    expect(await outcomeOf(cluster, calls)).toHaveLength(3);
    expect(await outcomeOf(cluster, plainWrite)).toSatisfy(
      (outcome) => typeof outcome === 'object' || outcome === 'outcome-unknown',
    );
    const count = await outcomeOf(cluster, second.query(GET, 'linearizable'));
    expect(JSON.parse(Buffer.from(count).toString())).toMatchObject({ value: '1' });
  });
});
