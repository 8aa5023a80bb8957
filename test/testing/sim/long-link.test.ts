import { expect, it } from 'vitest';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { getNodeStatus } from '../../../src/testing/sim/node.ts';
import { nextLeader, runUntil, serverOf } from '../../support/sim-scenario.ts';

const ENTRY = new Uint8Array(70_000);

async function startCluster(roundTripMs: number, timeoutMs: number, bytesPerMs = Number.POSITIVE_INFINITY) {
  const cluster = new SimCluster({
    seed: 1,
    size: 3,
    network: { delayMsMin: roundTripMs / 2, delayMsMax: roundTripMs / 2, lossProbability: 0, bytesPerMs },
    diskMsMax: 0,
    limits: {},
    createMachine: () => ({ apply: () => new Uint8Array(0), query: () => new Uint8Array(0) }),
  });
  const { clock } = cluster;
  for (const node of cluster.nodes) {
    node.timing = { ...node.timing, electionTimeoutMsMin: timeoutMs, electionTimeoutMsMax: 2 * timeoutMs };
    cluster.start(node);
  }
  const leader = await nextLeader(cluster);
  await clock.run(clock.nowMs() + 2_000);

  /** Writes entries concurrently, and returns how many round trips they took. */
  const write = async (count: number): Promise<number> => {
    const startMs = clock.nowMs();
    let isSettled = false;
    const writes = Promise.all(Array.from({ length: count }, () => serverOf(leader).command(ENTRY)));
    void Promise.allSettled([writes]).then(() => (isSettled = true));
    await runUntil(cluster, 30_000, () => isSettled);
    await writes;
    return (clock.nowMs() - startMs) / roundTripMs;
  };
  return { clock, leader, write };
}

it.each([
  { roundTripMs: 100, timeoutMs: 250 },
  { roundTripMs: 300, timeoutMs: 3_000 },
])('large entries share round trips of $roundTripMs ms', async ({ roundTripMs, timeoutMs }) => {
  const { write } = await startCluster(roundTripMs, timeoutMs);
  expect(await write(30)).toBeLessThan(12);
});

it('a long link is not measured anew after only a few round trips', async () => {
  const { clock, write } = await startCluster(500, 5_000);
  await write(60);
  await clock.run(clock.nowMs() + 10_000);
  await write(1);
  expect(await write(15)).toBeLessThan(4);
});

it('a link that takes most of an election timeout for one entry keeps its leader', async () => {
  const { leader, write } = await startCluster(100, 250, 600);
  const term = getNodeStatus(leader)?.term;
  // The writes outlast the first measurement. The second one has no small entry to show the true latency.
  for (let i = 0; i < 5; i++) await write(12);
  expect(getNodeStatus(leader)).toMatchObject({ role: 'leader', term });
});
