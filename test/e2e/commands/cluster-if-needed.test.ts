import { expect, it } from 'vitest';
import { STEADY_LEADER } from '../../support/real-cluster.ts';
import { TestCluster } from './cluster-runner.ts';

it('cluster up --if-needed starts what is stopped, and says whether it did', async () => {
  await using cluster = await TestCluster.create(undefined, STEADY_LEADER);
  const up = (n = '2') => cluster.run('cluster', 'up', '-n', n, '--base-port', '0', '-d', '--if-needed', '--json');
  const first = JSON.parse((await up()).stdout);
  expect(first.changed).toBe(true);
  expect(JSON.parse((await up()).stdout)).toMatchObject({ nodes: first.nodes, changed: false });
  expect(await up('3')).toMatchObject({ code: 78 });

  await cluster.do('cluster pause node2');
  expect(await up()).toMatchObject({ code: 73 });
  await cluster.do('cluster kill node2');
  expect(JSON.parse((await up()).stdout)).toMatchObject({
    nodes: [first.nodes[0], { state: 'running' }],
    changed: true,
  });
});
