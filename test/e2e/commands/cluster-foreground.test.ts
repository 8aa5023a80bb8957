import { expect, it } from 'vitest';
import { areGone, pressControlC, TestCluster } from './cluster-runner.ts';

it('a cluster in the foreground reports nodes that die, and stops all nodes at Ctrl-C', async () => {
  await using cluster = await TestCluster.create();
  const up = cluster.start('cluster', 'up', '-n', '3', '--base-port', '0');
  await up.line(/Ctrl-C stops all nodes/);
  expect((await cluster.run('kv', 'put', 'color', 'blue')).code).toBe(0);

  // A node ignores Ctrl-C, because the supervisor stops it.
  const [pid = 0] = await cluster.pids();
  process.kill(pid, 'SIGINT');
  expect(await cluster.status('node1')).toMatchObject({ pid });
  expect(await cluster.pids()).toContain(pid);

  const reported = up.line(/^node2 was killed by SIGKILL\. Start it again: raft cluster start node2 --dir /);
  await cluster.kill('node2');
  await reported;
  const shown = up.line(/^node2 \| .* listens on /);
  expect((await cluster.run('cluster', 'start', 'node2')).code).toBe(0);
  await shown;
  const pids = await cluster.pids();
  expect(pids).toHaveLength(3);
  pressControlC(up);
  const { code, stdout, stderr } = await up.ended;

  expect(code).toBe(0);
  expect(stderr).toMatch(/^node2 was killed by SIGKILL\..*\n$/);
  expect(stdout).toMatch(/^node1 +(leader|follower) +\d+ +http:\/\/127\.0\.0\.1:\d+$/m);
  expect(stdout).toMatch(/^node2 \| .* stopping: /m);
  expect(areGone(pids)).toBe(true);
});
