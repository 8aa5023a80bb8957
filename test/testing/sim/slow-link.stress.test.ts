import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { createPrng, nextInteger } from '../../../src/lib/prng.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { getNodeStatus } from '../../../src/testing/sim/node.ts';
import { nextLeader, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

const ROUND_TRIP_MS = 30;
/** 20 Mbit/s. */
const BYTES_PER_MS = 2_500;
const MISSING_VALUES = 300;
const KEYS = 60;
const VALUE = 'x'.repeat(20_000);

/** Three nodes, of which one was down while the others wrote six megabytes. Then it returns over a slow link. */
async function returnOverSlowLink(snapshotLogBytesMin: number): Promise<string[]> {
  const texts: string[] = [];
  const cluster = new SimCluster({
    seed: 1,
    size: 3,
    network: { delayMsMin: 0, delayMsMax: 0, lossProbability: 0 },
    diskMsMax: 0,
    limits: { segmentBytesMax: 256 * 1024 },
    snapshotLogBytesMin,
    log: (_node, text) => texts.push(text),
    createMachine: () => new KvMachine(),
  });
  const { clock } = cluster;
  for (const node of cluster.nodes) cluster.start(node);
  const leader = await nextLeader(cluster);
  await clock.run(clock.nowMs() + 2_000);
  const away = requirePresent(
    cluster.nodes.find((node) => node !== leader),
    'follower',
  );
  cluster.powerLoss(away);
  for (let i = 0; i < MISSING_VALUES; i++)
    await outcomeOf(cluster, serverOf(leader).command(Buffer.from(`put key-${i % KEYS} ${VALUE}`)));
  const [delayMsMin, delayMsMax] = [ROUND_TRIP_MS / 2, ROUND_TRIP_MS / 2];
  cluster.network = { delayMsMin, delayMsMax, lossProbability: 0, bytesPerMs: BYTES_PER_MS };
  await clock.run(clock.nowMs() + 5_000);

  const term = getNodeStatus(leader)?.term;
  const prng = createPrng(7);
  const writes: Promise<number>[] = [];
  const hasAll = () => getNodeStatus(away)?.lastApplied === getNodeStatus(leader)?.lastApplied;
  const write = async (): Promise<number> => {
    const beganMs = clock.nowMs();
    await serverOf(leader).command(Buffer.from('put color blue'));
    return clock.nowMs() - beganMs;
  };
  const beganMs = clock.nowMs();
  cluster.start(away);
  while (!hasAll()) {
    writes.push(write());
    await clock.run(clock.nowMs() + nextInteger(prng, 1, 40));
    expect(clock.nowMs() - beganMs).toBeLessThan(10_000);
  }
  await clock.run(clock.nowMs() + 1_000);

  const tookMs = await Promise.all(writes);
  expect(tookMs.length).toBeGreaterThan(30);
  expect(tookMs.reduce((sum, each) => sum + each, 0) / tookMs.length).toBeLessThan(2 * ROUND_TRIP_MS);
  expect(cluster.nodes.map((node) => getNodeStatus(node)?.term)).toEqual([term, term, term]);
  return texts;
}

it('a follower that catches up over a slow link delays no heartbeat, and writes only a little', async () => {
  const texts = await returnOverSlowLink(1024 ** 3);
  expect(texts.filter((text) => text.includes('received a snapshot'))).toEqual([]);
});

it('neither does one that gets a snapshot', async () => {
  const texts = await returnOverSlowLink(64 * 1024);
  expect(texts.filter((text) => text.includes('received a snapshot'))).toHaveLength(1);
});
