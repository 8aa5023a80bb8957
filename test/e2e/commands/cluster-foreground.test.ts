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

it('what people read has names of nodes instead of ids, while members come and go', async () => {
  await using cluster = await TestCluster.create();
  const up = cluster.start('cluster', 'up', '-n', '3', '--base-port', '0');
  await up.line(/Ctrl-C stops all nodes/);
  const { name: killed } = await cluster.leader();
  const shown = [
    up.line(/^node\d \| .* node\d is the leader of term/),
    up.line(/^node\d \| .* voters node1, node2, node3, node4$/),
    up.line(/^node4 \| .* node4 has stopped$/),
  ];
  const printed: string[] = [];
  for (const args of [`kill ${killed}`, `start ${killed}`, 'add', 'status', 'remove node4', 'logs -n 1000']) {
    const { code, stdout, stderr } = await cluster.run('cluster', ...args.split(' '));
    expect(code, `${args}: ${stderr}`).toBe(0);
    printed.push(stdout, stderr);
  }
  await Promise.all(shown);
  const forPrograms = await cluster.run('cluster', 'logs', '--json');
  pressControlC(up);
  const { stdout, stderr } = await up.ended;

  expect([...printed, stdout, stderr].join('')).not.toMatch(/\d{19}/);
  expect(forPrograms.stdout).toMatch(/node \d{19,20} is the leader of term/);
});
