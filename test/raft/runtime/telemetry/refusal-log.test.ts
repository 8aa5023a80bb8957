import { expect, it } from 'vitest';
import { encodeUtf8 } from '../../../../src/lib/bytes.ts';
import type { SimNode } from '../../../../src/testing/sim/node.ts';
import { calmCluster, nextLeader, outcomeOf, serverOf } from '../../../support/sim-scenario.ts';

async function start(size: number, seed = 1) {
  const denials: string[] = [];
  const log = (node: SimNode, text: string) => void (text.includes('denied') && denials.push(`${node.id} ${text}`));
  const { cluster, leader } = await calmCluster(size, { seed, log });
  const idle = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
  await idle(1_000);
  return { cluster, leader, denials, idle };
}

it('a node says once in each outage why it denies a candidate', async () => {
  const { cluster, leader: first, denials, idle } = await start(5);
  const [behind, ahead] = cluster.nodes.filter((node) => node !== first) as [SimNode, SimNode];
  const others = cluster.nodes.filter((node) => node !== behind && node !== ahead);
  for (const outageCount of [1, 2]) {
    cluster.kill(behind);
    await idle(3_000);
    await outcomeOf(cluster, serverOf(await nextLeader(cluster)).command(encodeUtf8('put a 1')));
    await idle(500);
    for (const node of others) cluster.kill(node);
    // A leader must have stepped down, or it would send the entry.
    await idle(3_000);
    cluster.start(behind);
    await idle(20_000);

    expect(denials.filter((line) => line.endsWith('its log is behind'))).toEqual(
      Array(outageCount).fill(
        `${ahead.id} denied a pre-vote to node ${behind.id} (node${behind.id}): its log is behind`,
      ),
    );
    expect(denials).toContainEqual(expect.stringMatching(`^${behind.id} denied .* has not confirmed`));
    for (const node of others) cluster.start(node);
    await idle(5_000);
    // The election that ends the outage has refusals of its own, which explain nothing.
    expect(denials).toHaveLength(2 * outageCount);
  }
});

it.each([1, 2, 3])('ordinary elections log no denial, with seed %i', async (seed) => {
  const { cluster, denials, idle } = await start(5, seed);
  for (let failover = 0; failover < 5; failover++) {
    const leader = await nextLeader(cluster);
    cluster.kill(leader);
    await nextLeader(cluster, leader);
    cluster.start(leader);
    await idle(3_000);
  }
  expect(denials).toEqual([]);
});
