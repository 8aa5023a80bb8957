import { expect, it, onTestFinished, vi } from 'vitest';
import { decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { STORED } from '../../../src/raft/service.ts';
import { SegmentedLog } from '../../../src/raft/storage/segmented-log.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { nextLeader, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

async function startCluster() {
  const cluster = new SimCluster({
    seed: 1,
    size: 3,
    network: { delayMsMin: 1, delayMsMax: 1, lossProbability: 0 },
    diskMsMax: 3,
    limits: { segmentBytesMax: 4096, segmentFillBytes: 1024 },
    snapshotLogBytesMin: 2_000,
    createMachine: () => new KvMachine(),
  });
  for (const node of cluster.nodes) cluster.start(node);
  const leader = await nextLeader(cluster);
  const server = serverOf(leader);
  const settle = async <T>(promise: Promise<T>) => {
    await outcomeOf(cluster, promise);
    return await promise;
  };
  const idle = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
  await idle(1_000);
  return { cluster, leader, server, settle, idle };
}

it("a deposed leader's entry is served, but not if it is replaced during the read", async () => {
  const { cluster, leader, server, settle, idle } = await startCluster();
  const { index } = await settle(server.command(encodeUtf8('put a 1')));
  const read = async () => {
    const { view, entries } = await server[STORED].readPage(logIndex(index + 1));
    const hasGhost = entries.some(({ command }) => decodeUtf8(command).includes('ghost'));
    return { hasGhost, isCommitted: view.commitIndex > index };
  };
  cluster.isLinkBlocked = (from, to) => from === leader || to === leader;
  server.command(encodeUtf8('put a ghost')).catch(() => {});
  await idle(3_000);
  expect(await settle(read())).toEqual({ hasGhost: true, isCommitted: false });

  const readLog = SegmentedLog.prototype.read;
  const slowRead = vi.spyOn(SegmentedLog.prototype, 'read');
  onTestFinished(() => slowRead.mockRestore());
  slowRead.mockImplementationOnce(async function (this: SegmentedLog, ...args) {
    const entries = await readLog.apply(this, args);
    cluster.isLinkBlocked = () => false;
    await new Promise<void>((resolve) => cluster.clock.after(3_000, resolve));
    return entries;
  });
  expect(await settle(read())).toEqual({ hasGhost: false, isCommitted: true });
});

it('a compacted log is served from its start, with the snapshots that it continues', async () => {
  const { server, settle, idle } = await startCluster();
  const write = async () => {
    for (let i = 0; i < 100; i++) await settle(server.command(encodeUtf8(`put a ${'x'.repeat(100)}`)));
    await idle(500);
  };
  await write();
  const { view, entries } = await settle(server[STORED].readPage(logIndex(1)));
  expect(view.firstIndex).toBeGreaterThan(1);
  expect([entries[0]?.index, entries.at(-1)?.index]).toEqual([view.firstIndex, view.lastIndex]);
  expect(view.snapshots).toHaveLength(2);
  const { index, bytes } = view.snapshots[0] ?? expect.unreachable();
  const read = (offset: number) => settle(server[STORED].readSnapshot(logIndex(index), offset));
  expect([(await read(0)).length, (await read(10)).length, (await read(bytes)).length]).toEqual([bytes, bytes - 10, 0]);
  await write();
  await expect(read(10)).rejects.toMatchObject({ code: 'compacted' });
});
