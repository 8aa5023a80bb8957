import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { eventually } from '../../support/eventually.ts';
import { areGone, pressControlC, TestCluster } from './cluster-runner.ts';
import { jsonLines, type RunningCommand, startRaft } from './runner.ts';

/** Starts a cluster in the foreground and waits until it is ready. */
async function startUp(cluster: TestCluster, size: number): Promise<RunningCommand> {
  const up = cluster.start('cluster', 'up', '-n', String(size), '--base-port', cluster.basePort);
  await up.line(/Ctrl-C stops all nodes/);
  return up;
}

describe('a cluster in the foreground', () => {
  it('outlives its terminal under nohup', async () => {
    await using cluster = await TestCluster.create();
    const args = ['cluster', 'up', '-n', '1', '--base-port', cluster.basePort, '--dir', cluster.dir];
    const up = startRaft(args, { group: 'own', env: { _: '/usr/bin/nohup' } });
    onTestFinished(() => void up.child.kill('SIGKILL'));
    await up.line(/Ctrl-C stops all nodes/);

    process.kill(-requirePresent(up.child.pid, 'the pid of the command'), 'SIGHUP');
    await cluster.do('kv put after hangup');
    pressControlC(up);

    expect((await up.ended).code).toBe(0);
    expect(await cluster.output('node1')).toContain('stopping: SIGTERM');
  });

  it('shows and stops new nodes, and does not report a removed one as failed', async () => {
    await using cluster = await TestCluster.create();
    const up = await startUp(cluster, 1);
    await cluster.put({ kept: 'yes' });
    const shown = up.line(/^node2 \| .* this node is now a voter \(configuration \d+\)$/);
    const gone = up.line(/^node1 was removed from the cluster, and has stopped\.$/);

    await cluster.do('cluster add -n 2');
    await shown;
    const [one, two] = await Promise.all(['node1', 'node2'].map((name) => cluster.node(name)));
    const remove = await cluster.run('cluster', 'remove', 'node1', '--json');
    expect(remove.code, remove.stdout).toBe(0);
    await gone;
    await cluster.do('cluster remove node2 --purge');
    const pids = await cluster.pids();
    pressControlC(up);
    const { code, stderr } = await up.ended;
    const again = await cluster.run('cluster', 'up', '-n', '1', '--detach');

    expect(JSON.parse(remove.stdout)).toMatchObject({
      dir: cluster.dir,
      index: expect.any(Number),
      removed: [{ name: 'node1', dataDir: one?.dataDir }],
    });
    expect({ code, stderr }).toEqual({
      code: 0,
      stderr: 'node1 was removed from the cluster, and has stopped.\n',
    });
    expect(pids).toHaveLength(1);
    expect(areGone(pids)).toBe(true);
    expect(existsSync(join(one?.dataDir ?? '', 'node.json'))).toBe(true);
    expect(existsSync(two?.dataDir ?? '')).toBe(false);
    expect(again).toMatchObject({ code: 0, stdout: expect.stringMatching(/^node3 +leader /m) });
    expect((await cluster.run('kv', 'get', 'kept')).stdout).toBe('yes');
  });

  it('stops its nodes cleanly when its output is closed', async () => {
    await using cluster = await TestCluster.create();
    const up = await startUp(cluster, 2);
    const pids = await cluster.pids();

    up.child.stdout?.destroy();
    // The output of a node that stops is no longer read.
    process.kill(pids[0] ?? 0, 'SIGTERM');

    expect((await up.ended).code).toBe(0);
    expect(areGone(pids)).toBe(true);
    expect(await cluster.output('node2')).toMatch(/ stopping: SIGTERM\n/);
  });

  it('stops its nodes even if it is killed', async () => {
    await using cluster = await TestCluster.create();
    const up = await startUp(cluster, 1);
    const pids = await cluster.pids();

    up.child.kill('SIGKILL');

    await eventually('the node has ended', async () => areGone(pids));
    expect(await cluster.output('node1')).toMatch(/stopping: the supervisor exited\n(.*\n)*.* node1 has stopped\n$/);
  });

  it('succeeds when another command stops the cluster, even if its own processes have died', async () => {
    await using cluster = await TestCluster.create();
    const up = await startUp(cluster, 2);
    await cluster.kill('node1');
    await cluster.do('cluster start node1');
    const reported = up.line(/^node2 was killed by SIGKILL/);
    await cluster.kill('node2');
    await reported;

    await cluster.do('cluster down');

    expect(await up.ended).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('All nodes have stopped.'),
    });
  });

  it('fails if all of its nodes were killed', async () => {
    await using cluster = await TestCluster.create();
    const up = await startUp(cluster, 1);

    await cluster.kill('node1');

    expect(await up.ended).toMatchObject({ code: 1, stderr: expect.stringContaining('have died.') });
  });

  it('that is interrupted before it is ready leaves no process behind', async () => {
    await using cluster = await TestCluster.create();
    const up = cluster.start('cluster', 'up', '-n', '2', '--base-port', cluster.basePort);
    await eventually('a node has started', async () => (await cluster.pids().catch(() => [])).length > 0);
    const pids = await cluster.pids();

    up.child.kill('SIGINT');

    // If it became ready just before, this is an ordinary stop.
    expect([0, 130]).toContain((await up.ended).code);
    expect(areGone(pids)).toBe(true);
    expect(await cluster.pids()).toEqual([]);
  });

  it('prints one JSON object per line with --json', async () => {
    await using cluster = await TestCluster.create();
    const up = cluster.start('cluster', 'up', '-n', '1', '--base-port', cluster.basePort, '--json');
    await up.line(/^\{"leader":"/);
    up.child.kill('SIGTERM');

    const { code, stdout } = await up.ended;
    expect(code).toBe(0);
    const [ready, ...rest] = jsonLines(stdout);

    const nodes = [{ name: 'node1', state: 'running' }];
    expect(ready).toMatchObject({ dir: cluster.dir, nodes, leader: expect.stringMatching(/^\d+$/) });
    expect(rest.length).toBeGreaterThan(0);
    for (const line of rest) expect(line).toEqual({ node: 'node1', line: expect.any(String) });
  });
});

it('what people read has names of nodes instead of ids, while members come and go', async () => {
  await using cluster = await TestCluster.create();
  const up = cluster.start('cluster', 'up', '-n', '3', '--base-port', cluster.basePort);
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

it('a cluster in the foreground reports nodes that die, and stops all nodes at Ctrl-C', async () => {
  await using cluster = await TestCluster.create();
  const up = cluster.start('cluster', 'up', '-n', '3', '--base-port', cluster.basePort);
  await up.line(/Ctrl-C stops all nodes/);
  expect((await cluster.run('kv', 'put', 'color', 'blue')).code).toBe(0);

  // A node ignores Ctrl-C, because the supervisor stops it.
  const [pid = 0] = await cluster.pids();
  process.kill(pid, 'SIGINT');
  expect(await cluster.status('node1')).toMatchObject({ pid });
  expect(await cluster.pids()).toContain(pid);

  const reported = Promise.all([
    up.line(/^node2 was killed by SIGKILL\. Start it again:$/),
    up.line(/^ {2}raft cluster start node2 --dir /),
  ]);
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
  expect(stderr).toMatch(/^node2 was killed by SIGKILL\..*\n {2}raft cluster start .*\n$/);
  expect(stdout).toMatch(/^node1 +(leader|follower) +\d+ +http:\/\/127\.0\.0\.1:\d+$/m);
  expect(stdout).toMatch(/^node2 \| .* stopping: /m);
  expect(areGone(pids)).toBe(true);
});
