import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { getNodePort } from '../../../src/operate/local/prepare.ts';
import { eventually } from '../../support/eventually.ts';
import { STEADY_LEADER } from '../../support/real-cluster.ts';
import { TestCluster } from './cluster-runner.ts';

it('nodes that were removed while they were down are shown as removed, and stop by themselves if started', async () => {
  await using cluster = await TestCluster.up(3, STEADY_LEADER);
  await cluster.do('cluster add reader --learner');
  // A node that does not know that it is a member would ask to join again.
  await eventually('it knows that it is a member', async () => {
    const status = await cluster.status('reader');
    return status?.members.length === 4;
  });
  await cluster.kill('node3');
  await cluster.leader();
  await cluster.kill('reader');
  await cluster.do('config set node1 node2');

  // They are not started as long as other nodes report that they were removed.
  const named = await cluster.run('cluster', 'start', 'node3');
  const start = await cluster.run('cluster', 'start');
  // On a busy machine, the leader may be too slow for a single status request.
  await eventually('both are shown as removed', async () => {
    const states = (await statesOf(cluster)).join();
    expect(states).toMatch(/^node1 running,node2 running,node3 (removed|stopped),reader (removed|stopped)$/);
    return !states.includes('stopped');
  });
  const pause = await cluster.run('cluster', 'pause', 'node3');
  await cluster.kill('node2');
  await eventually('node1 knows no leader', async () => (await cluster.status('node1'))?.leaderId === null);
  const alone = await statesOf(cluster);
  await cluster.kill('node1');
  const none = await statesOf(cluster);
  const statusWhileDown = await cluster.run('status');
  const startWhileDown = await cluster.run('cluster', 'start', 'node3');
  const withMember = await cluster.run('cluster', 'start', 'node1', 'node3');
  const withRunning = await cluster.run('cluster', 'start', 'node1', 'node2', 'node3');
  const afterStarts = await statesOf(cluster);
  await cluster.kill('node1');
  const up = await cluster.run('cluster', 'up', '--detach');
  await eventually('they have stopped', async () => (await cluster.pids()).length === 2);
  const status = await cluster.run('status');
  for (const name of ['node3', 'reader']) {
    await eventually(`${name} says why it has stopped`, async () =>
      (await cluster.output(name)).includes('This node was removed from the cluster by'),
    );
  }
  await cluster.do('cluster remove node3');

  expect(named).toMatchObject({ code: 78, stdout: '' });
  expect(named.stderr).toMatch(
    /^Error: node3 was removed from the cluster\.\n {2}To add it again:\n {4}raft config add node3 /,
  );
  const advice = `raft cluster remove node3 reader --dir ${cluster.dir}\n`;
  expect(start).toMatchObject({ code: 0, stdout: expect.stringContaining(advice) });
  expect(pause).toMatchObject({
    code: 69,
    stderr: expect.stringMatching(/^Error: node3 is not running\.\n/),
  });
  expect(alone).toEqual(['node1 running', 'node2 stopped', 'node3 removed', 'reader removed']);
  expect(none).toEqual(['node1 stopped', 'node2 stopped', 'node3 removed', 'reader removed']);
  expect(statusWhileDown.stdout).toMatch(/^node3 +removed /m);
  expect(statusWhileDown.stdout.replace(/^(node3|reader) .*/gm, '')).not.toMatch(/node3|reader/);
  expect(startWhileDown).toMatchObject({ code: 78, stderr: named.stderr });
  expect(withMember).toMatchObject({
    code: 0,
    stderr: 'Warning: node3 was not started, because it was removed from the cluster.\n',
  });
  expect(withRunning).toMatchObject({ code: 78, stderr: named.stderr });
  expect(afterStarts).toEqual(alone);
  expect(await cluster.output('reader')).toContain(`To add it again: raft config add reader --dir ${cluster.dir}\n`);
  expect(up).toMatchObject({ code: 0, stdout: expect.stringMatching(/^node3 +removed /m) });
  expect(status.stdout).toMatch(/^node3 +removed +removed /m);
  expect((await cluster.read()).nodes.map(({ name }) => name)).toEqual(['node1', 'node2', 'reader']);
});

it('nodes that the cluster refuses are deleted, and concurrent commands both succeed', async () => {
  await using cluster = await TestCluster.up(1);
  const before = await readFile(join(cluster.dir, 'cluster.json'), 'utf8');
  const twice = await cluster.run('cluster', 'add', 'node1');
  const both = await cluster.run('cluster', 'add', 'other', '-n', '2', '--json');
  const last = await cluster.run('cluster', 'remove', 'node1');
  const unknown = await cluster.run('cluster', 'remove', 'node9');

  expect([twice.code, both.code, last.code, unknown.code]).toEqual([2, 2, 2, 2]);
  expect(last.stderr).toContain(`raft cluster down --dir ${cluster.dir}`);
  expect(JSON.parse(both.stdout)).toMatchObject({ error: { code: 'usage' } });
  expect(await readFile(join(cluster.dir, 'cluster.json'), 'utf8')).toBe(before);

  await addWithoutPort(cluster);
  const { nodes } = await cluster.read();
  expect((await cluster.leader()).members.map(({ id }) => id).sort()).toEqual(nodes.map(({ id }) => id).sort());

  const together = await Promise.all([1, 2].map(() => cluster.run('cluster', 'add')));

  expect(together.map((each) => each.code)).toEqual([0, 0]);
  const parts = (await cluster.leader()).members.map(({ part }) => part);
  expect(parts).toEqual(Array(nodes.length + 2).fill('voter'));
});

/** Each node with its state in `raft cluster status`. */
async function statesOf(cluster: TestCluster): Promise<readonly string[]> {
  const { nodes } = JSON.parse((await cluster.run('cluster', 'status', '--json')).stdout);
  return nodes.map(
    ({ name, state, removed }: { name: string; state: string; removed: boolean }) =>
      `${name} ${removed ? 'removed' : state}`,
  );
}

/**
 * Adds a node whose port is taken after it was chosen and before the node listens on it. If the node is faster, it is
 * kept and another one is added.
 */
async function addWithoutPort(cluster: TestCluster): Promise<void> {
  for (;;) {
    const { length } = (await cluster.read()).nodes;
    const add = cluster.start('cluster', 'add');
    let port = 0;
    await eventually('the new node is in the directory', async () => {
      const node = (await cluster.read()).nodes[length];
      if (node !== undefined) port = getNodePort(node);
      return node !== undefined;
    });
    const thief = createServer().listen(port, '127.0.0.1');
    const isTaken = await once(thief, 'listening').then(
      () => true,
      () => false,
    );
    const { code, stderr } = await add.ended;
    thief.close();
    if (!isTaken) continue;
    expect({ code, stderr }).toEqual({
      code: 73,
      stderr: expect.stringContaining('was deleted.'),
    });
    expect((await cluster.read()).nodes).toHaveLength(length);
    return;
  }
}
