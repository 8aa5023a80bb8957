import { expect, it } from 'vitest';
import { encodeUtf8 } from '../../../../src/lib/bytes.ts';
import { DISK_RESERVE_BYTES } from '../../../../src/lib/limits.ts';
import { KvMachine } from '../../../../src/machines/kv/kv-machine.ts';
import { SimCluster } from '../../../../src/testing/sim/cluster.ts';
import type { SimNode } from '../../../../src/testing/sim/node.ts';
import { nextLeader, outcomeOf, serverOf, valueAt } from '../../../support/sim-scenario.ts';

/** Only `holder`, which is stopped, has committed "invoice paid". The others have moved on without that write. */
async function forkCluster() {
  const lines: string[] = [];
  const cluster = new SimCluster({
    seed: 1,
    size: 3,
    network: { delayMsMin: 1, delayMsMax: 2, lossProbability: 0 },
    diskMsMax: 1,
    limits: { segmentBytesMax: 4096, segmentFillBytes: 1024 },
    snapshotLogBytesMin: 2000,
    createMachine: () => new KvMachine(),
    log: (_, text) => lines.push(text),
  });
  const run = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
  const put = async (text: string) =>
    await outcomeOf(cluster, serverOf(await nextLeader(cluster)).command(encodeUtf8(`put ${text}`)));
  for (const node of cluster.nodes) cluster.start(node);
  const holder = await nextLeader(cluster);
  const [restored, behind] = cluster.nodes.filter((node) => node !== holder) as [SimNode, SimNode];
  await put('invoice open');
  await run(2_000);
  cluster.kill(behind);
  const oldFiles = restored.disk.copyFiles();
  await put('invoice paid');
  await run(2_000);
  cluster.kill(holder);
  cluster.replaceDisk(restored, oldFiles);
  // The second start hides the rollback from the holder.
  for (let i = 0; i < 2; i++) {
    for (const node of [restored, behind]) cluster.kill(node);
    for (const node of [restored, behind]) cluster.start(node);
    await put('other 1');
  }
  return {
    holder,
    lines,
    run,
    getConflict: () => serverOf(holder).stats().logConflict,
    restart: async () => {
      cluster.powerLoss(holder);
      cluster.start(holder);
      await run(2_000);
    },
    compact: async () => {
      for (let i = 0; i < 20; i++) await put(`other ${'x'.repeat(1000)}`);
      await run(2_000);
    },
    listFilesWithWrite: () =>
      [...holder.disk.copyFiles()].filter(([, bytes]) => Buffer.from(bytes).includes('paid')).map(([path]) => path),
  };
}

it('copies the log once, and reports the conflict until its record is deleted', async () => {
  const { holder, run, getConflict, restart, compact, listFilesWithWrite } = await forkCluster();
  await restart();
  await restart();
  await compact();
  await restart();
  expect(await valueAt(holder, 'invoice')).toBe('open');
  expect(getConflict()).toMatchObject({ copy: 'conflict-1' });
  expect(listFilesWithWrite()).toEqual(['conflict-1/log/00000000000000000001.log']);
  void holder.disk.mount().unlink('conflict.json');
  await run(6_000);
  expect(getConflict()).toBeUndefined();
});

it('refuses snapshots, also after a restart, until there is room for the copy', async () => {
  const { holder, lines, run, getConflict, restart, compact, listFilesWithWrite } = await forkCluster();
  holder.disk.limitSpace(DISK_RESERVE_BYTES);
  await restart();
  await compact();
  await restart();
  expect(getConflict()?.copyFailure).toContain('reserved for a snapshot');
  expect(lines.join('\n')).toContain("refuses the leader's snapshots");
  expect(await valueAt(holder, 'invoice')).toBe('paid');
  holder.disk.limitSpace(Number.POSITIVE_INFINITY);
  await run(6_000);
  expect(getConflict()?.copyFailure).toBeUndefined();
  expect(await valueAt(holder, 'invoice')).toBe('open');
  expect(listFilesWithWrite()).toContainEqual(expect.stringMatching(/^conflict-1\//));
});
