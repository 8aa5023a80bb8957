// Some nodes run an edited helper, while leaders change and connections break.

import { expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { createPrng, nextInteger, pickRandom } from '../../../src/lib/prng.ts';
import { decodeResponse } from '../../../src/machines/defined/protocol.ts';
import { startTills } from '../../support/differing-cluster.ts';
import { nextLeader, outcomeOf, pause, serverOf } from '../../support/sim-scenario.ts';

const CASES = [3, 5].flatMap((size) => [1, 2, 3, 4, 5, 6].map((seed) => ({ size, seed })));

it.each(CASES)('a rollout and its rollback on $size nodes change no result (seed $seed)', async ({ size, seed }) => {
  const tills = await startTills({ size, seed });
  const { cluster } = tills;
  const prng = createPrng(seed);
  const acknowledged = new Map<number, unknown>();
  let isOver = false;
  const keepWriting = async () => {
    for (; !isOver; await pause(cluster, 40)) {
      const leader = cluster.findLeader()?.server;
      const result = await leader?.command(encodeUtf8('record')).catch(() => undefined);
      if (result !== undefined) acknowledged.set(...(decodeResponse(result.response) as [number, number]));
    }
  };
  const writing = keepWriting();
  for (const price of [11, 10]) {
    for (const node of cluster.nodes.toSorted(() => nextInteger(prng, -1, 1))) {
      await outcomeOf(cluster, serverOf(node).stop());
      tills.prices.set(node, price);
      await tills.start(node);
      await tills.wait(nextInteger(prng, 300, 3_000));
      const leader = serverOf(await nextLeader(cluster));
      await outcomeOf(cluster, leader.transferLeadership(pickRandom(prng, cluster.nodes).id));
    }
  }
  isOver = true;
  await outcomeOf(cluster, writing);
  const prices = (await tills.read(await nextLeader(cluster), 'prices')) as number[];
  expect(new Set(acknowledged.values())).toEqual(new Set([10, 11]));
  expect([...acknowledged].filter(([position, price]) => prices[position] !== price)).toEqual([]);
});

it.each(CASES)('a proxy that restarts stops $size nodes only briefly (seed $seed)', async ({ size, seed }) => {
  const { cluster, send, wait } = await startTills({ size, seed });
  const prng = createPrng(seed);
  for (let restart = 0; restart < 8; restart++) {
    for (const node of cluster.nodes) node.refusesConnections = true;
    cluster.closeConnections();
    await wait(nextInteger(prng, 1, 30));
    for (const node of cluster.nodes) node.refusesConnections = false;
    const startMs = cluster.clock.nowMs();
    while (typeof (await send('sell')) === 'string');
    expect(cluster.clock.nowMs() - startMs).toBeLessThan(500);
    await wait(2_000);
  }
});
