import { expect, it } from 'vitest';
import { RealCluster, type RealNode, withElectionTimeout } from '../../support/real-cluster.ts';
import { raft } from '../commands/runner.ts';

it('a node that has just crashed counts neither for a change of voters nor in its dry run', async () => {
  const cluster = await RealCluster.start(4, undefined, withElectionTimeout(3_000));
  const leader = await cluster.leader();
  const [dead = leader, other = leader] = cluster.nodes.filter((node) => node !== leader);
  const set = async (voters: readonly RealNode[], ...flags: string[]) => {
    const members = voters.map(({ id, url }) => `${id}=${url}`);
    return JSON.parse((await raft(['config', 'set', ...members, '--server', other.url, '--json', ...flags])).stdout);
  };
  await cluster.kill(dead);

  expect(await set([leader, dead, other], '--dry-run')).toMatchObject({ needed: 2, alive: 2 });
  expect(await set([leader, dead])).toMatchObject({ error: { code: 'quorum-at-risk' } });
  await cluster.client.put('still', 'writable');
});
