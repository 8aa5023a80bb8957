import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { TestCluster } from './cluster-runner.ts';

let cluster: TestCluster;

/** One cluster for these tests, which depend on their order. */
beforeAll(async () => {
  cluster = await TestCluster.up(1);
});

afterAll(() => cluster[Symbol.asyncDispose]());

describe('the members of a cluster', () => {
  it('are shown with their parts, and a learner is added', async () => {
    const before = await cluster.run('config', 'get');
    const add = await cluster.run('cluster', 'add', 'reader', '--learner', '--json');
    const after = await cluster.run('config', 'get', '--json');

    expect([before.code, add.code, after.code]).toEqual([0, 0, 0]);
    expect(before.stdout).toMatch(/^node1 +voter +yes +\d+ +0 +http:\/\/127\.0\.0\.1:\d+$/m);
    expect(before.stdout).toContain('Configuration 0, stable.\n');
    expect(JSON.parse(add.stdout).nodes).toMatchObject([{ name: 'reader', state: 'running' }]);
    expect(JSON.parse(after.stdout)).toMatchObject({
      index: expect.any(Number),
      phase: 'stable',
      waitsFor: [],
      leader: expect.stringMatching(/^\d+$/),
      members: [
        { name: 'node1', part: 'voter', heard: true, lag: 0 },
        { name: 'reader', part: 'learner' },
      ],
    });
  });

  it('can be changed through a follower, and promoting a voter changes nothing', async () => {
    const { url } = await cluster.node('reader');

    const promote = await cluster.run('config', 'promote', new URL(url).host, '--server', url, '--json');
    const again = await cluster.run('config', 'promote', 'reader');

    expect(promote.code).toBe(0);
    expect(JSON.parse(promote.stdout)).toMatchObject({
      changed: true,
      learners: [],
      index: (await cluster.leader()).configuration.index,
      voters: [{ name: 'node1' }, { name: 'reader' }],
    });
    expect(again).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^Nothing to change\. /),
    });
  });

  it('can be separated by commas, but none can be given twice', async () => {
    const set = await cluster.run('config', 'set', 'node1, reader');
    const repeated = await cluster.run('config', 'set', 'node1', 'node1');

    expect(set).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^Nothing to change\..*: voters node1, reader\.\n$/),
    });
    expect(repeated).toMatchObject({
      code: 2,
      stdout: '',
      stderr: expect.stringContaining('node1 is listed twice.'),
    });
    expect((await cluster.leader()).members).toHaveLength(2);
  });

  it('keep serving when the leader is removed, which stops by itself', async () => {
    const { port } = new URL((await cluster.node('node1')).url);
    expect((await cluster.run('kv', 'put', 'kept', 'yes')).code).toBe(0);

    const remove = await cluster.run('config', 'remove', `localhost:${port}`);

    expect(remove.code).toBe(0);
    expect((await cluster.run('kv', 'get', 'kept')).stdout).toBe('yes');
    expect((await cluster.leader()).members).toMatchObject([{ id: (await cluster.node('reader')).id }]);
    // It prints this last, after it has released its lock.
    await eventually('node1 says why it has stopped', async () =>
      (await cluster.output('node1')).includes('This node was removed from the cluster by'),
    );
    await eventually('node1 has stopped', async () => (await cluster.process('node1')).state === 'stopped');
  });
});
