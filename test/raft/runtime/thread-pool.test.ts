import { expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { calmCluster, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

/** Lets a leader write for up to 10 s, with each sync taking `syncMs`, and each probe as long as `getWaitMs` returns. */
async function write(syncMs: number, getWaitMs: (probeCount: number) => number) {
  let probeCount = 0;
  const warnings: string[] = [];
  const { cluster, leader } = await calmCluster(3, {
    probeThreadPool: (onDone) => void cluster.clock.after(getWaitMs(probeCount++), onDone),
    log: (_, text) => text.includes('UV_THREADPOOL_SIZE') && warnings.push(text),
  });
  const server = serverOf(leader);
  leader.syncMs = syncMs;
  const endMs = cluster.clock.nowMs() + 10_000;
  while (cluster.clock.nowMs() < endMs && server.status().role === 'leader')
    await outcomeOf(cluster, server.command(encodeUtf8('put a b')));
  const isFull = () => server.stats().isThreadPoolFull;
  const seen = { role: server.status().role, isFull: isFull(), warningCount: warnings.length };
  return { cluster, leader, seen, countProbes: () => probeCount, isFull };
}

it('a leader whose writes wait for the pool stays, warns once, and reports it until its writes are fast again', async () => {
  const { cluster, seen, isFull } = await write(400, () => 390);
  expect(seen).toEqual({ role: 'leader', isFull: true, warningCount: 1 });
  await cluster.clock.run(cluster.clock.nowMs() + 5_100);
  expect(isFull()).toBe(false);
});

it('occasional slow writes do not keep an old finding alive', async () => {
  let waitMs = 390;
  const { cluster, leader, isFull } = await write(400, () => waitMs);
  waitMs = 0;
  leader.syncMs = 80;
  for (let i = 0; i < 3; i++) {
    await cluster.clock.run(cluster.clock.nowMs() + 2_000);
    await outcomeOf(cluster, serverOf(leader).command(encodeUtf8('put a b')));
  }
  expect(isFull()).toBe(false);
});

it('a leader whose slow disk fills the pool hands over', async () => {
  expect((await write(700, () => 300)).seen).toEqual({ role: 'follower', isFull: true, warningCount: 1 });
});

it('a leader stays if its syncs end before their probes', async () => {
  expect((await write(400, () => 450)).seen.role).toBe('leader');
});

it('many short waits are reported too, without a warning', async () => {
  expect((await write(100, () => 15)).seen).toEqual({ role: 'leader', isFull: true, warningCount: 0 });
});

it('a leader with a slow disk and a free pool hands over, although a busy host delays some probes', async () => {
  const { seen } = await write(400, (count) => (count % 20 === 0 ? 25 : 0));
  expect(seen).toEqual({ role: 'follower', isFull: false, warningCount: 0 });
});

it('a node stops probing soon after its last slow write', async () => {
  const { cluster, leader, countProbes } = await write(50, () => 0);
  leader.syncMs = 0;
  const before = countProbes();
  for (let i = 0; i < 30; i++) await outcomeOf(cluster, serverOf(leader).command(encodeUtf8('put a b')));
  expect(countProbes() - before).toBeLessThanOrEqual(12);
});

it('a healthy node never probes', async () => {
  expect((await write(30, () => 300)).countProbes()).toBe(0);
});
