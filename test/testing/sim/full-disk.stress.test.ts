import { expect, it } from 'vitest';
import { toRaftError } from '../../../src/lib/errors.ts';
import { createPrng, nextInteger, type Prng } from '../../../src/lib/prng.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { seeds } from '../../support/scale.ts';
import { nextLeader, outcomeOf, runUntil, serverOf, valueAt } from '../../support/sim-scenario.ts';

const DISK_BYTES = 6_000_000;

async function startedCluster(options: {
  readonly seed: number;
  readonly diskBytes: number;
  readonly stateBytesMax?: number;
}): Promise<{ readonly cluster: SimCluster; readonly leader: SimNode }> {
  const cluster = new SimCluster({
    size: 3,
    diskMsMax: 1,
    limits: {},
    network: { delayMsMin: 0, delayMsMax: 1, lossProbability: 0 },
    createMachine: () => new KvMachine(),
    ...options,
  });
  for (const node of cluster.nodes) {
    node.disk.limitSpace(options.diskBytes);
    cluster.start(node);
  }
  return { cluster, leader: await nextLeader(cluster) };
}

/** Writes a value, and gives `written` or the code of the error. */
async function write(leader: SimNode, key: string, bytes: number): Promise<string> {
  try {
    await serverOf(leader).command(Buffer.from(`put ${key} ${'v'.repeat(bytes)}`));
    return 'written';
  } catch (error) {
    return toRaftError(error).code;
  }
}

/** Writes different keys, several at once, until none is accepted for seconds. Returns the keys. */
async function fillDisks(cluster: SimCluster, leader: SimNode, prng: Prng): Promise<readonly string[]> {
  const keys: string[] = [];
  let number = 0;
  for (let refusals = 0; refusals < 5;) {
    const batch = Array.from({ length: nextInteger(prng, 1, 16) }, () => `key-${number++}`);
    const bytes = nextInteger(prng, 1_000, 50_000);
    const outcomes = await outcomeOf(cluster, Promise.all(batch.map((key) => write(leader, key, bytes))));
    const written = batch.filter((_, i) => outcomes[i] === 'written');
    keys.push(...written);
    refusals = written.length === 0 ? refusals + 1 : 0;
    if (refusals === 0) continue;
    expect(new Set(outcomes)).toEqual(new Set(['disk-full']));
    await cluster.clock.run(cluster.clock.nowMs() + 1_000);
  }
  return keys;
}

it('a cluster on small disks never runs out of space if its state is small', async () => {
  const { cluster, leader } = await startedCluster({ seed: 1, diskBytes: DISK_BYTES });
  for (let n = 0; n < 2_000; n++)
    expect(await outcomeOf(cluster, write(leader, `key-${n % 10}`, 5_000))).toBe('written');
});

for (const seed of seeds(2, 100))
  it(`a cluster with full disks answers reads, and accepts writes again after deletes: SEED=${seed} npx vitest run test/testing/sim/full-disk`, async () => {
    const { cluster, leader } = await startedCluster({ seed, diskBytes: DISK_BYTES });
    const keys = await fillDisks(cluster, leader, createPrng(`full disk ${seed}`));
    expect(await valueAt(leader, keys[0] ?? '')).toMatch(/^v+$/);

    for (const key of keys.slice(keys.length / 2))
      await outcomeOf(cluster, serverOf(leader).command(Buffer.from(`delete ${key}`)));
    await runUntil(cluster, 10_000, () => !serverOf(leader).stats().disk.isAlmostFull);
    expect(await outcomeOf(cluster, write(leader, 'again', 1_000))).toBe('written');
    expect(cluster.nodes.map(({ failure }) => failure)).toEqual([undefined, undefined, undefined]);
  });

it('a state at its limit takes no more values until some are deleted', async () => {
  const diskBytes = Number.POSITIVE_INFINITY;
  const { cluster, leader } = await startedCluster({ seed: 1, diskBytes, stateBytesMax: 5_000 });
  const outcomes: string[] = [];
  for (const key of ['a', 'b', 'c']) outcomes.push(await outcomeOf(cluster, write(leader, key, 3_000)));
  const { bytes = 0, bytesMax = 0 } = serverOf(leader).stats().state ?? {};
  expect([bytes > bytesMax, bytesMax]).toEqual([true, 5_000]);
  await outcomeOf(cluster, serverOf(leader).command(Buffer.from('delete a')));
  for (const key of ['c', 'd']) outcomes.push(await outcomeOf(cluster, write(leader, key, 3_000)));
  expect(outcomes).toEqual(['written', 'written', 'state-full', 'written', 'state-full']);
});

it('a stop can be reserved while the state is full', async () => {
  const diskBytes = Number.POSITIVE_INFINITY;
  const { cluster, leader } = await startedCluster({ seed: 1, diskBytes, stateBytesMax: 1 });
  await cluster.clock.run(cluster.clock.nowMs() + 1_500);
  const server = serverOf(leader);
  await outcomeOf(cluster, write(leader, 'a', 1));
  expect(await outcomeOf(cluster, write(leader, 'b', 1))).toBe('state-full');
  const reserved = server.reserveStop({ id: leader.id, ttlMs: 20_000, owner: 'ann' });
  expect(await outcomeOf(cluster, reserved)).toMatchObject({ index: expect.any(Number) });
});

it('a stop can be reserved while the disks are too full for writes of clients', async () => {
  const { cluster, leader } = await startedCluster({ seed: 1, diskBytes: DISK_BYTES });
  await fillDisks(cluster, leader, createPrng('full disk 1'));
  for (const bytes of [1_000, 1])
    for (let n = 0; (await outcomeOf(cluster, write(leader, `${bytes}-${n}`, bytes))) === 'written';) n++;
  const reserved = serverOf(leader).reserveStop({ id: leader.id, ttlMs: 20_000, owner: 'ann' });
  expect(await outcomeOf(cluster, reserved)).toMatchObject({ index: expect.any(Number) });
});
