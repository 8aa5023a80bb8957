import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import type { RaftError } from '../../../src/lib/errors.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { calmCluster, nextLeader, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

it('a leader whose disk hangs makes way, writes go on, and it can still be stopped', async () => {
  const { cluster, leader: hung } = await calmCluster(3);
  hung.isDiskHung = true;
  let stuck: unknown;
  serverOf(hung)
    .command(Buffer.from('put stuck yes'))
    .catch((error: RaftError) => {
      stuck = error.code;
    });
  const heir = await nextLeader(cluster, hung);
  const written = await outcomeOf(cluster, serverOf(heir).command(Buffer.from('put after yes')));
  expect(written).toMatchObject({ index: expect.any(Number) });
  expect(await outcomeOf(cluster, serverOf(hung).stop())).toBeUndefined();
  // Its entry may have been committed by the others: that is not for this node to say.
  expect(stuck).toBe('outcome-unknown');
});

it('a follower names no leader to its watchers once its disk hangs, but does while it is idle or slow', async () => {
  const { cluster, leader } = await calmCluster(3);
  const follower = requirePresent(
    cluster.nodes.find((node) => node !== leader),
    'follower',
  );
  const findLeaderAfter = async (ms: number) => {
    await cluster.clock.run(cluster.clock.nowMs() + ms);
    const watch = await serverOf(follower).watch({ type: 'key', key: 'k' }, { from: logIndex(1) });
    return outcomeOf(
      cluster,
      watch.next().then((news) => news?.leader?.id),
    );
  };
  expect(await findLeaderAfter(10_000)).toBe(leader.id);
  follower.isDiskHung = true;
  await outcomeOf(cluster, serverOf(leader).command(Buffer.from('put k v')));
  expect(await findLeaderAfter(2_500)).toBe(leader.id);
  expect(await findLeaderAfter(1_000)).toBeUndefined();
  expect(serverOf(follower).status().leaderId).toBe(leader.id);
});
