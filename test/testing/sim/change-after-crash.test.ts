import { describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { toMembershipRequest } from '../../../src/testing/sim/clients/operator.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { calmCluster, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

describe.each([{ isDryRun: false }, { isDryRun: true }])('just after a crash, with %o', ({ isDryRun }) => {
  async function start() {
    const { cluster, leader } = await calmCluster(3);
    await cluster.clock.run(cluster.clock.nowMs() + 2_000);
    const followers = cluster.nodes.filter((node) => node !== leader);
    const [dead, alive] = [requirePresent(followers[0], 'node'), requirePresent(followers[1], 'node')];
    const change = (voters: SimNode[], options = {}, learners: SimNode[] = []) => {
      const { index } = serverOf(leader).status().configuration;
      const request = { ...toMembershipRequest({ voters, learners }, index), isDryRun, ...options };
      return outcomeOf(cluster, serverOf(leader).changeConfiguration(request));
    };
    const put = () => outcomeOf(cluster, serverOf(leader).command(Buffer.from('put a 1')));
    return { cluster, leader, dead, alive, change, put };
  }

  it.each(['kill', 'pause'] as const)('a change that needs the node is refused (%s)', async (fault) => {
    const { cluster, leader, dead, change, put } = await start();
    cluster[fault](dead);

    expect(await change([leader, dead])).toBe('quorum-at-risk');
    expect(await put()).toHaveProperty('index');
  });

  it('a learner is not promoted if the majority would need it', async () => {
    const { cluster, leader, dead, alive, change, put } = await start();
    await change([leader, alive], { isDryRun: false }, [dead]);
    await cluster.clock.run(cluster.clock.nowMs() + 1_000);
    cluster.kill(dead);

    expect(await change([leader, dead])).toBe('quorum-at-risk');
    expect(await put()).toHaveProperty('index');
  });

  it('the node is removed before the leader has missed it', async () => {
    const { cluster, leader, dead, alive, change } = await start();
    cluster.kill(dead);
    const startMs = cluster.clock.nowMs();

    expect(await change([leader, alive])).toHaveProperty('index');
    expect(cluster.clock.nowMs() - startMs).toBeLessThan(100);
  });

  it('a node that only paused counts', async () => {
    const { cluster, leader, dead, change } = await start();
    cluster.pause(dead);
    cluster.clock.after(200, () => cluster.resume(dead));

    expect(await change([leader, dead])).toHaveProperty('index');
  });
});
