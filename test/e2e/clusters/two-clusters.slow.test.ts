import { expect, it } from 'vitest';
import { fetchNodeStatuses } from '../../../src/client/fetch-statuses.ts';
import { eventually } from '../../support/eventually.ts';
import { RealCluster } from '../../support/real-cluster.ts';
import { raft } from '../commands/runner.ts';

it('a cluster that began again from one node, and the old majority behind a broken network, do not mix', async () => {
  const cluster = await RealCluster.start(3);
  const [lost, ...majority] = cluster.nodes;
  const [other] = majority;
  if (lost === undefined || other === undefined) throw new Error('There are three');
  const kv = (url: string, ...words: readonly string[]) => raft(['kv', ...words, '--server', url]);
  expect((await kv(lost.url, 'put', 'before', 'yes')).code).toBe(0);
  await cluster.kill(lost);
  expect((await raft(['recover', 'apply', lost.dataDir])).code).toBe(0);

  // The network heals: all addresses are as before.
  cluster.restart(lost);
  await eventually('it leads alone', async () => {
    // A client that knows the old cluster would refuse it.
    const [status] = await fetchNodeStatuses([lost.url], {});
    return status?.role === 'leader' ? true : undefined;
  });
  expect((await kv(lost.url, 'put', 'new', 'yes')).code).toBe(0);
  expect((await kv(other.url, 'put', 'old', 'yes')).code).toBe(0);
  await eventually('the old nodes refuse it', () =>
    /belongs to cluster/.test(cluster.outputOf(other)) ? true : undefined,
  );

  const keysOf = async (url: string) =>
    (await kv(url, 'list', '--json')).stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line).key);
  expect(await keysOf(lost.url)).toEqual(['before', 'new']);
  expect(await keysOf(other.url)).toEqual(['before', 'old']);
});
