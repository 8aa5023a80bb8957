import { expect, it } from 'vitest';
import { present } from '../../src/lib/assert.ts';
import { statusOf } from '../../src/testing/sim/node.ts';
import { calmCluster, runUntil } from '../support/sim-scenario.ts';

const WAIT_MS = 10_000;

it('a node that was found to be outdated stays so, however often it starts again', async () => {
  const { cluster, leader } = await calmCluster(3);
  const node = present(
    cluster.nodes.find((each) => each !== leader),
    'follower',
  );
  const restart = async (isOutdated: boolean) => {
    cluster.powerLoss(node);
    cluster.start(node);
    await runUntil(cluster, WAIT_MS, () => statusOf(node)?.isOutdated === isOutdated);
    await cluster.clock.run(cluster.clock.nowMs() + 2_000);
    expect(statusOf(node)?.isOutdated).toBe(isOutdated);
  };
  const copy = node.disk.files();
  await restart(false);
  // The copy lacks no entry and no term, only a start, and starts again make up for that.
  cluster.powerLoss(node);
  cluster.replaceDisk(node, copy);
  await restart(true);
  await restart(true);
  await restart(true);
});
