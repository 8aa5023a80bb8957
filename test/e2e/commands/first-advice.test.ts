import { expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { STEADY_LEADER } from '../../support/real-cluster.ts';
import { TestCluster } from './cluster-runner.ts';
import { raft } from './runner.ts';

it('advises a recovery only once the nodes are down, and an undo after a deletion', async () => {
  await using cluster = await TestCluster.up(2, STEADY_LEADER);
  const index = Number(JSON.parse((await cluster.run('kv', 'put', 'a/1', 'x', '--json')).stdout).index);
  expect((await cluster.run('kv', 'delete', '--prefix', 'a/')).stderr).toContain(
    `raft kv undo ${index + 1} --dir ${cluster.dir}`,
  );
  await eventually('the logs agree', async () => (await cluster.run('log', 'diff')).stdout.includes('logs agree'));
  expect((await cluster.run('log', 'diff')).stdout).not.toContain('recover');

  const { url } = JSON.parse((await cluster.run('status', '--json')).stdout).nodes[0];
  await cluster.run('cluster', 'down');
  expect((await cluster.run('log', 'diff')).stdout).toContain('If quorum is permanently lost');
  const { stdout } = await raft(['status', '--server', url]);
  expect(stdout).toMatch(/No node answers.*\n {2}Check the address.*\n.*disk is mounted[\s\S]*recover plan/);
  expect(stdout).not.toContain('journalctl');
});

it('advises a recovery if the logs that agree are those of a minority', async () => {
  await using cluster = await TestCluster.up(4, STEADY_LEADER);
  await cluster.run('kv', 'put', 'a', 'x');
  await cluster.run('cluster', 'kill', 'node3', 'node4');
  expect((await cluster.run('log', 'diff', 'node1', 'node2')).stdout).toContain('If quorum is permanently lost');
});
