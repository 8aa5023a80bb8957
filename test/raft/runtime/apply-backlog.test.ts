import { expect, it, onTestFinished, vi } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { toRaftError } from '../../../src/lib/errors.ts';
import { PlainAdapter } from '../../../src/machines/plain/plain-adapter.ts';
import { decodeSessionId } from '../../../src/raft/model/session-command.ts';
import { SENDER } from '../../../src/raft/service.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { calmCluster, nextLeader, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

const COMMAND = encodeUtf8('x'.repeat(200));

/** Starts three nodes. `behind` has every entry, but applies none until `catchUp` lets its `restore` finish. */
async function start() {
  let catchUp = () => {};
  const restored = new Promise<void>((resolve) => {
    catchUp = resolve;
  });
  // Applying takes no simulated time, and the simulator drops a machine's own promise.
  const spy = vi.spyOn(PlainAdapter.prototype, 'restore').mockReturnValue(restored);
  onTestFinished(() => spy.mockRestore());
  const createMachine = () => ({
    apply: () => COMMAND,
    query: () => COMMAND,
    snapshot: () => COMMAND,
    restore: () => {},
  });
  const compaction = { limits: { segmentBytesMax: 1_000 }, snapshotLogBytesMin: 2_000 };
  const { cluster, leader } = await calmCluster(3, { createMachine, ...compaction });
  const run = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
  const [behind, fit] = cluster.nodes.filter((node) => node !== leader) as [SimNode, SimNode];
  await run(500);
  cluster.kill(behind);
  await run(1_000);
  for (let i = 0; i < 100; i++) await outcomeOf(cluster, serverOf(leader).command(COMMAND));
  cluster.start(behind);
  await run(3_000);
  expect(serverOf(behind).stats().applyBacklogMs).toBeGreaterThan(2_000);
  expect(serverOf(fit).stats().applyBacklogMs).toBe(0);
  return { cluster, leader, behind, fit, run, catchUp };
}

it.each(['leader', 'fit'] as const)(
  'a transfer through the %s node waits as long as its caller, while writes go on, and then names the backlog',
  async (via) => {
    const { cluster, run, ...nodes } = await start();
    const { leader, behind } = nodes;
    let failure: { code: string; message: string } | undefined;
    serverOf(nodes[via])
      .transferLeadership(behind.id, { [SENDER]: { timeoutMs: 30_000 } })
      .catch((error: unknown) => (failure = toRaftError(error)));
    await run(28_000);
    expect(await outcomeOf(cluster, serverOf(leader).command(COMMAND))).toHaveProperty('index');
    expect(failure).toBeUndefined();

    await run(1_500);
    expect(failure).toMatchObject({ code: 'unreachable', message: expect.stringMatching(/yet to apply \d+ entries/) });
    expect(await nextLeader(cluster)).toBe(leader);
  },
);

it('a transfer goes ahead once its target has caught up', async () => {
  const { cluster, leader, behind, run, catchUp } = await start();
  const transfer = serverOf(leader).transferLeadership(behind.id);
  await run(2_000);
  catchUp();
  expect(await outcomeOf(cluster, transfer)).toMatchObject({ leaderId: behind.id });
});

it('a cancelled transfer does not happen later', async () => {
  const { cluster, leader, behind, run, catchUp } = await start();
  const cancel = new AbortController();
  const transfer = serverOf(leader).transferLeadership(behind.id, { signal: cancel.signal });
  cancel.abort();
  const startMs = cluster.clock.nowMs();
  expect(await outcomeOf(cluster, transfer)).toBe('stopping');
  expect(cluster.clock.nowMs() - startMs).toBeLessThan(100);
  catchUp();
  await run(2_000);
  expect(await nextLeader(cluster)).toBe(leader);
});

it('a node that wins with a backlog hands over, and releases the commands that can be retried', async () => {
  const { cluster, leader, behind, fit, run } = await start();
  // Without pre-votes of its own, the other voter cannot win first.
  cluster.powerLoss(leader);
  cluster.pause(fit);
  await run(1_000);
  cluster.resume(fit);
  expect(await nextLeader(cluster)).toBe(behind);
  const place = { session: decodeSessionId(new Uint8Array(16)), sequence: 1, acknowledgedBelow: 1, openedAt: 1 };
  const startMs = cluster.clock.nowMs();

  expect(await outcomeOf(cluster, serverOf(behind).command(COMMAND, { place }))).toBe('outcome-unknown');
  expect(cluster.clock.nowMs() - startMs).toBeLessThan(3_000);
  expect(await nextLeader(cluster)).toBe(fit);
});

it('a target that only lacks entries is left to the transfer itself, which gives up sooner', async () => {
  const { cluster, leader } = await calmCluster(3);
  const [target] = cluster.nodes.filter((node) => node !== leader) as [SimNode];
  await cluster.clock.run(cluster.clock.nowMs() + 500);
  target.packetBytesMax = 500;
  await outcomeOf(cluster, serverOf(leader).command(encodeUtf8(`put a ${'x'.repeat(1_000)}`)));
  const startMs = cluster.clock.nowMs();

  expect(await outcomeOf(cluster, serverOf(leader).transferLeadership(target.id))).toBe('unreachable');
  expect(cluster.clock.nowMs() - startMs).toBeLessThan(2_000);
});
