import { expect, it } from 'vitest';
import { encodeUtf8 } from '../../../../src/lib/bytes.ts';
import { createPrng, nextInteger } from '../../../../src/lib/prng.ts';
import { getNodeStatus, type SimNode } from '../../../../src/testing/sim/node.ts';
import { startTills } from '../../../support/differing-cluster.ts';
import { seeds } from '../../../support/scale.ts';
import { outcomeOf, pause, runUntil, serverOf } from '../../../support/sim-scenario.ts';

type Tills = Awaited<ReturnType<typeof startTills>>;

const SEEDS = seeds(3, 100);

/** Sells until `stop` is called, which returns how many sales were acknowledged, and how many may have been applied. */
function keepSelling({ cluster, wait }: Tills) {
  const sales = { acknowledged: 0, sent: 0 };
  let isStopped = false;
  const selling = (async () => {
    for (; !isStopped; await pause(cluster, 200)) {
      const leader = cluster.findLeader()?.server;
      if (leader === undefined) continue;
      sales.sent++;
      leader.command(encodeUtf8('sell')).then(
        () => sales.acknowledged++,
        () => {},
      );
    }
  })();
  return async () => {
    isStopped = true;
    await outcomeOf(cluster, selling);
    await wait(1_000);
    return sales;
  };
}

async function expectEqualNodes({ cluster, wait, readAll, listDifferences }: Tills): Promise<void> {
  await wait(5_000);
  await runUntil(cluster, 90_000, () => listDifferences().length === 0);
  expect(new Set(await readAll()).size).toBe(1);
  expect(cluster.nodes.flatMap(({ failure }) => failure ?? [])).toEqual([]);
}

it('a repair survives a power loss at each of its disk operations', async () => {
  for (let nth = 1; ; nth++) {
    const tills = await startTills({ seed: nth });
    const { cluster, third } = tills;
    await tills.differOnce([third]);
    await runUntil(cluster, 10_000, () => serverOf(third).stats().differences.length > 0);
    const fatalCount = third.disk.mutationCount + nth;
    third.disk.scheduleInterruption({ nth, by: 'powerLoss' });
    const hasCrashed = () => third.disk.mutationCount >= fatalCount;
    await runUntil(cluster, 10_000, () => hasCrashed() || tills.getRepairs(third).count > 0);
    if (!hasCrashed()) return expect(nth).toBeGreaterThan(10);
    cluster.kill(third);
    // A replay must give this node's first results, so it keeps the code that gave them.
    tills.prices.set(third, 11);
    await tills.start(third);
    await tills.wait(4_000);
    expect([await tills.read(third), third.failure]).toEqual([10, undefined]);
    expect(tills.listFiles(third, /^before-repair/)).toEqual([expect.stringMatching(/\d\.snapshot$/)]);
  }
});

it.each(SEEDS)('repairs under crashes, elections and compaction apply each sale once (seed %i)', async (seed) => {
  const tills = await startTills({ seed, diskMsMax: 8, snapshotLogBytesMin: 1_500 });
  const { cluster, prices, wait } = tills;
  const prng = createPrng(seed);
  const pickNode = () => cluster.nodes[nextInteger(prng, 0, 2)] as SimNode;
  for (const node of cluster.nodes) prices.set(node, 10 + Number(node.id));
  const stopSelling = keepSelling(tills);
  const isRepairing = (node: SimNode) => tills.listFiles(node, /\.snapshot\.new$|-partial$/).length > 0;
  for (let round = 0; round < 12; round++) {
    await cluster.clock.run(cluster.clock.nowMs() + 5_000, () => cluster.nodes.some(isRepairing));
    await wait(nextInteger(prng, 0, 80));
    const [node, fault] = [pickNode(), nextInteger(prng, 0, 3)];
    if (fault === 0) await outcomeOf(cluster, serverOf(node).transferLeadership(node.id));
    else {
      if (fault === 1) await outcomeOf(cluster, serverOf(node).stop());
      if (fault === 2) cluster.powerLoss(node);
      else cluster.kill(node);
      await wait(nextInteger(prng, 0, 6_000));
      await tills.start(node);
    }
    await wait(500);
    expect(cluster.nodes.flatMap(({ failure }) => failure ?? [])).toEqual([]);
  }
  const { acknowledged, sent } = await stopSelling();
  await tills.send('quote');
  await expectEqualNodes(tills);
  expect(tills.lines.filter((line) => line.includes("took the leader's state")).length).toBeGreaterThan(2);
  expect(await tills.read(tills.first, 'sales')).toSatisfy((sales) => sales >= acknowledged && sales <= sent);
});

it.each(SEEDS)('a rolling deployment of an edited function, and its rollback, end equal (seed %i)', async (seed) => {
  const tills = await startTills({ seed });
  const { cluster, wait } = tills;
  const prng = createPrng(seed);
  for (const price of [11, 10]) {
    const stopSelling = keepSelling(tills);
    for (let step = 0; step < 3; step++) {
      const node = cluster.nodes[(seed + step) % 3] as SimNode;
      await outcomeOf(cluster, serverOf(node).stop());
      tills.prices.set(node, price);
      await tills.start(node);
      await runUntil(cluster, 10_000, () => getNodeStatus(node)?.leaderId != null);
      await wait(nextInteger(prng, 1_000, 10_000));
    }
    await expectEqualNodes({ ...tills, readAll: () => stopSelling().then(() => tills.readAll()) });
  }
  expect(cluster.nodes.some((node) => tills.getRepairs(node).kept !== undefined)).toBe(true);
});
