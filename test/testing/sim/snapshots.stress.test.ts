import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { createPrng, nextInteger } from '../../../src/lib/prng.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import type { Disk } from '../../../src/raft/storage/disk.ts';
import { LOG_DIRECTORY, SNAPSHOT_DIRECTORY } from '../../../src/raft/storage/layout.ts';
import { SnapshotFiles } from '../../../src/raft/storage/snapshots.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { getNodeStatus, type SimNode } from '../../../src/testing/sim/node.ts';
import { seeds } from '../../support/scale.ts';
import { nextLeader, outcomeOf, runUntil, serverOf, valueAt } from '../../support/sim-scenario.ts';

const COMMANDS = 200;

/** Three nodes that take snapshots often, and delete the log before them. */
function snapshotCluster(seed: number): SimCluster {
  return new SimCluster({
    seed,
    size: 3,
    network: { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 },
    diskMsMax: 1,
    limits: { segmentBytesMax: 1024, segmentFillBytes: 1024 },
    snapshotLogBytesMin: 500,
    createMachine: () => new KvMachine(),
  });
}

async function writeAll(cluster: SimCluster, leader: SimNode): Promise<void> {
  for (let n = 0; n < COMMANDS; n++)
    await outcomeOf(cluster, serverOf(leader).command(Buffer.from(`put key-${n % 10} ${n}`)));
}

/** Returns a cluster that has saved snapshots and then gone idle, and the means to change its leader's files. */
async function startIdleCluster(startedCount = 3) {
  const cluster = snapshotCluster(1);
  for (const node of cluster.nodes.slice(0, startedCount)) cluster.start(node);
  const leader = await nextLeader(cluster);
  await writeAll(cluster, leader);
  const wait = (durationMs: number) => cluster.clock.run(cluster.clock.nowMs() + durationMs);
  await wait(1_000);
  const disk = leader.disk.mount();
  const list = async (directory: string) => {
    const names = await outcomeOf(cluster, disk.list(directory));
    if (typeof names === 'string') throw new Error(`${directory} cannot be listed: ${names}`);
    return names.map((name) => `${directory}/${name}`);
  };
  const remove = (path = '') => outcomeOf(cluster, disk.unlink(path));
  return { cluster, leader, disk, wait, list, remove };
}

it('a node that starts again applies only what its last snapshot lacks', async () => {
  const cluster = snapshotCluster(1);
  for (const node of cluster.nodes) cluster.start(node);
  await writeAll(cluster, await nextLeader(cluster));
  await cluster.clock.run(cluster.clock.nowMs() + 1_000);
  for (const node of cluster.nodes) cluster.powerLoss(node);
  const appliedBefore = cluster.applied.length;

  for (const node of cluster.nodes) cluster.start(node);
  await nextLeader(cluster);
  await runUntil(cluster, 10_000, () =>
    cluster.nodes.every((node) => (getNodeStatus(node)?.lastApplied ?? 0) > COMMANDS),
  );

  expect(cluster.applied.length - appliedBefore).toBeLessThan(COMMANDS);
  for (const node of cluster.nodes)
    expect([await valueAt(node, 'key-9'), await valueAt(node, 'key-0')]).toEqual(['199', '190']);
});

it('a node that finds its newest snapshot damaged saves another one', async () => {
  const { cluster, leader, disk, wait } = await startIdleCluster();
  const warnings: string[] = [];
  const newest = () => outcomeOf(cluster, new SnapshotFiles(disk).newest(warnings));
  await outcomeOf(cluster, damageNewest(disk));
  await newest();
  expect(warnings).toHaveLength(1);

  await wait(30_000);
  expect(await newest()).toMatchObject({ info: { index: getNodeStatus(leader)?.lastApplied } });
  expect(warnings).toHaveLength(1);
});

it.each([1, 2])('a node catches up although the leader has lost %i of its two snapshots', async (lostCount) => {
  const { cluster, wait, list, remove } = await startIdleCluster(2);
  const late = requirePresent(cluster.nodes[2], 'node');
  for (const path of (await list(SNAPSHOT_DIRECTORY)).slice(-lostCount)) await remove(path);

  cluster.start(late);
  await wait(5_000);

  expect(await valueAt(late, 'key-9')).toBe('199');
});

it('an idle node replaces a deleted snapshot each time, even if its log was deleted too', async () => {
  const { wait, list, remove } = await startIdleCluster();
  const replaceNewest = async () => {
    await remove((await list(SNAPSHOT_DIRECTORY)).at(-1));
    await wait(3_000);
    return (await list(SNAPSHOT_DIRECTORY)).length;
  };

  expect([await replaceNewest(), await replaceNewest()]).toEqual([2, 2]);
  await remove((await list(LOG_DIRECTORY)).at(-1));
  expect(await replaceNewest()).toBe(2);
});

it('an emptied snapshot does not displace the intact one before it', async () => {
  const { cluster, disk, wait, list } = await startIdleCluster();
  const [intact, newest = ''] = await list(SNAPSHOT_DIRECTORY);
  const truncation = disk.open(newest, { create: false }).then((file) => file?.truncate(0));
  await outcomeOf(cluster, truncation);

  await wait(30_000);

  const after = await list(SNAPSHOT_DIRECTORY);
  expect(after).toEqual([intact, expect.any(String)]);
  expect(after).not.toContain(newest);
});

async function damageNewest(disk: Disk): Promise<void> {
  const newest = requirePresent((await disk.list(SNAPSHOT_DIRECTORY)).at(-1), 'snapshot');
  const file = await disk.open(`${SNAPSHOT_DIRECTORY}/${newest}`, { create: false });
  await file?.pwrite(100, new Uint8Array(8));
}

for (const seed of seeds(3, 300))
  it(`a node that was away returns through a snapshot, even if its power fails again and again: SEED=${seed} npx vitest run test/testing/sim/snapshots`, async () => {
    const prng = createPrng(`snapshots ${seed}`);
    const cluster = snapshotCluster(seed);
    const [away, ...others] = cluster.nodes as [SimNode, ...SimNode[]];
    for (const node of others) cluster.start(node);
    const leader = await nextLeader(cluster);
    await writeAll(cluster, leader);

    for (let attempt = 0; attempt < 5; attempt++) {
      cluster.start(away);
      await cluster.clock.run(cluster.clock.nowMs() + nextInteger(prng, 0, 80));
      cluster.powerLoss(away);
    }
    cluster.start(away);
    await outcomeOf(cluster, serverOf(leader).command(Buffer.from('put key-0 last')));
    await runUntil(cluster, 10_000, () => getNodeStatus(away)?.lastApplied === getNodeStatus(leader)?.lastApplied);

    expect([await valueAt(away, 'key-9'), await valueAt(away, 'key-0')]).toEqual(['199', 'last']);
    const applied = new Set(cluster.applied.filter(({ node }) => node === away.id).map(({ index }) => index));
    expect(applied.size).toBeLessThan(COMMANDS / 2);
  });
