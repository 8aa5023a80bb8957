import { expect, it } from 'vitest';
import { createPrng, nextUint32 } from '../../../src/lib/prng.ts';
import { getNodeStatus } from '../../../src/testing/sim/node.ts';
import { calmCluster, nextLeader, serverOf } from '../../support/sim-scenario.ts';

const WRITES_PER_SECOND = 300;

/** The mean time of writes that arrive at random at the leader, in milliseconds. */
async function meanWriteMs(roundTripMs: number): Promise<number> {
  const { cluster, leader } = await calmCluster(3);
  const { clock } = cluster;
  const term = getNodeStatus(leader)?.term;
  cluster.network = { delayMsMin: roundTripMs / 2, delayMsMax: roundTripMs / 2, lossProbability: 0 };
  const prng = createPrng(7);
  let writes = 0;
  let allMs = 0;
  const write = async (isCounted: boolean): Promise<void> => {
    const beganMs = clock.nowMs();
    await serverOf(leader).command(Buffer.from('put color blue'));
    if (!isCounted) return;
    writes++;
    allMs += clock.nowMs() - beganMs;
  };
  const beganMs = clock.nowMs();
  const writeOn = (): void => {
    const sinceMs = clock.nowMs() - beganMs;
    if (sinceMs > 12_000) return;
    // The leader learns first how far away the others are.
    void write(sinceMs > 10_000);
    clock.after((-Math.log(1 - nextUint32(prng) / 2 ** 32) * 1000) / WRITES_PER_SECOND, writeOn);
  };
  writeOn();
  await clock.run(beganMs + 13_000);
  expect(cluster.nodes.map((node) => getNodeStatus(node)?.term)).toEqual([term, term, term]);
  expect(writes).toBeGreaterThan(500);
  return allMs / writes;
}

it.each([2, 10, 30, 100])(
  'a write takes one round trip of %i ms, not two, and no election follows',
  async (roundTripMs) => {
    // The disk takes up to 1 ms.
    expect(await meanWriteMs(roundTripMs)).toBeLessThan(1.5 + 1.1 * roundTripMs);
  },
);

it.each([100, 250])('a new leader is elected with a round trip of %i ms', async (roundTripMs) => {
  const { cluster, leader } = await calmCluster(3);
  cluster.network = { delayMsMin: roundTripMs / 2, delayMsMax: roundTripMs / 2, lossProbability: 0 };
  await cluster.clock.run(cluster.clock.nowMs() + 1_000);
  cluster.powerLoss(leader);
  expect(await nextLeader(cluster, leader)).toBeDefined();
});
