import { expect, it } from 'vitest';
import type { RaftError } from '../../../src/lib/errors.ts';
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
