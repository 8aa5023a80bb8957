import { writeFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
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

it('cluster up counts and starts the members that config set has left', async () => {
  await using cluster = await TestCluster.up(3);
  const up = (...flags: string[]) => cluster.run('cluster', 'up', '--detach', ...flags);
  await cluster.do('config set node2 node3');
  await eventually('node1 has exited', async () => (await cluster.pids()).length === 2);
  const output = await cluster.output('node1');
  expect(await up('-n', '2', '--if-needed')).toMatchObject({ code: 0, stderr: '' });
  await cluster.do('cluster down');

  const again = await up('-n', '2', '--if-needed');

  expect(again).toMatchObject({ code: 0, stdout: expect.stringContaining('raft log inspect node2') });
  expect(again.stderr).not.toMatch(/ignored|node1/);
  expect(await cluster.output('node1')).toBe(output);

  // The output of a node that was run by hand does not show its return.
  await cluster.do('config add node1', 'cluster down');
  await writeFile((await cluster.node('node1')).outputPath, output);
  await up();
  expect(await cluster.pids()).toHaveLength(3);
});
