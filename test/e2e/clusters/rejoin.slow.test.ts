import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { requireCanRejoin } from '../../../src/node/recovery/rejoin.ts';
import { eventually } from '../../support/eventually.ts';
import { RealCluster, STEADY_LEADER } from '../../support/real-cluster.ts';

it('a rejoin waits for a voter that runs but is not heard yet, and refuses without that voter', async () => {
  const cluster = await RealCluster.start(3, undefined, STEADY_LEADER);
  const leader = await cluster.leader();
  const followers = cluster.nodes.filter((node) => node !== leader);
  const [returning, late] = [requirePresent(followers[0], 'a follower'), requirePresent(followers[1], 'another one')];
  const found = {
    servers: cluster.nodes.map(({ url }) => url),
    localCluster: undefined,
    credentials: undefined,
  };
  const check = () => requireCanRejoin(found, { id: returning.id, machine: null, certificate: undefined });
  const untilMissed = () =>
    eventually('the leader does not hear the voter', async () => {
      const { members } = await cluster.client.status(leader.url);
      return members.find(({ id, isHeard }) => id === late.id && isHeard === false);
    });

  late.process.kill('SIGSTOP');
  await untilMissed();
  const checked = check();
  // The leader answers the check while the voter stands still, and the voter answers afterwards.
  for (let round = 0; round < 10; round++) await untilMissed();
  late.process.kill('SIGCONT');
  await expect(checked).resolves.toBeUndefined();

  await cluster.kill(late);
  await untilMissed();
  await expect(check()).rejects.toMatchObject({
    code: 'no-leader',
    message: expect.stringContaining('the leader can reach 1 of 3 voters'),
  });
});
