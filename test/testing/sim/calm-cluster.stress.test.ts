import { expect, it } from 'vitest';
import { getNodeStatus } from '../../../src/testing/sim/node.ts';
import { calmCluster, nextLeader, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

it('a cluster that nobody uses keeps its leader and its term', async () => {
  const { cluster, leader } = await calmCluster(3);
  const term = getNodeStatus(leader)?.term;
  // Long enough for more heartbeats than may wait for their answer on a node.
  await cluster.clock.run(40_000);
  expect(cluster.findLeader()?.id).toBe(leader.id);
  expect(cluster.nodes.map((node) => getNodeStatus(node)?.term)).toEqual([term, term, term]);
});

it('a leader that is stopped has handed over before it ends', async () => {
  const { cluster, leader } = await calmCluster(3);
  await cluster.clock.run(cluster.clock.nowMs() + 1_000);
  await outcomeOf(cluster, serverOf(leader).stop());
  expect(cluster.findLeader()).toBeDefined();
});

it('a linearizable read right after a restart sees what was acknowledged before', async () => {
  const { cluster, leader } = await calmCluster(1);
  await outcomeOf(cluster, serverOf(leader).command(Buffer.from('put color blue')));
  cluster.powerLoss(leader);
  cluster.start(leader);
  await nextLeader(cluster);
  const answer = await outcomeOf(cluster, serverOf(leader).query(Buffer.from('get color'), 'linearizable'));
  expect(JSON.parse(Buffer.from(answer).toString())).toMatchObject({ found: true, value: 'blue' });
});
