import { dirname } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { areGone, TestCluster } from './cluster-runner.ts';
import { type Ended, patient, raft, startRaft } from './runner.ts';

let cluster: TestCluster;
let cwd: string;

/** Runs a command in the parent of the cluster directory, without --dir. */
const here = (...args: readonly string[]): Promise<Ended> => raft(patient(args), { cwd });

/** One cluster for these tests, which depend on their order. */
beforeAll(async () => {
  cluster = await TestCluster.create('raft-data');
  cwd = dirname(cluster.dir);
  const up = await here('cluster', 'up', '-n', '3', '--base-port', '0', '--detach');
  expect(up).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('\n  raft kv put greeting hello\n'),
  });
});

afterAll(() => cluster[Symbol.asyncDispose]());

describe('a detached cluster', () => {
  it('has ids that a double would round, and shows them exactly', async () => {
    const { nodes } = JSON.parse((await here('cluster', 'status', '--json')).stdout);

    expect(nodes).toHaveLength(3);
    for (const node of nodes) {
      expect(Object.keys(node)).toEqual(
        expect.arrayContaining(['id', 'name', 'url', 'pid', 'state', 'dataDir', 'log']),
      );
      expect(node.state).toBe('running');
      expect(BigInt(node.id)).toBeGreaterThan(2n ** 53n);
    }
    const [{ id }] = nodes;
    const logs = await here('cluster', 'logs', id, '-n', '1000', '--json');
    expect(logs.stdout).toContain(`(${id}) listens on`);
  });

  it('agrees on the leader, which every follower reports', async () => {
    const { id } = await cluster.leader();
    const follower = (await cluster.read()).nodes.find((node) => node.id !== id)?.url ?? '';
    const [status, table, leader] = await Promise.all([
      here('status', '--server', follower, '--json'),
      here('status'),
      here('leader', 'show', '--json'),
    ]);
    const report = JSON.parse(status.stdout);
    const { name, url, term } = JSON.parse(leader.stdout);

    expect([status.code, table.code, leader.code]).toEqual([0, 0, 0]);
    expect(report.leader).toBe(id);
    expect(report.nodes).toHaveLength(3);
    expect(report.nodes).toContainEqual(
      expect.objectContaining({ id, name, url, term, role: 'leader', reachable: true }),
    );
    expect(table.stdout).toMatch(new RegExp(`^${name} +leader `, 'm'));
  });

  it('accepts a command through a follower, and its log can be read meanwhile', async () => {
    const { id } = await cluster.leader();
    const follower = (await cluster.read()).nodes.find((node) => node.id !== id)?.url ?? '';
    const follow = startRaft(['log', 'inspect', 'node2.log', '--follow'], { cwd });
    await follow.line(/noop/);
    const appended = follow.line(/put +"greeting" = "hello"$/);

    const { code, stdout } = await here('command', 'put greeting hello', '--server', follower, '--json');
    await appended;
    follow.child.kill('SIGINT');
    const verify = await here('log', 'verify', 'node3', '--json');

    const answer = JSON.parse(stdout);
    expect(code).toBe(0);
    expect(answer).toEqual({
      index: expect.any(Number),
      term: expect.any(Number),
      response: `{"ok":true,"index":${answer.index}}`,
      responseBase64: Buffer.from(answer.response).toString('base64'),
    });
    expect((await follow.ended).code).toBe(130);
    expect({ code: verify.code, ...JSON.parse(verify.stdout) }).toMatchObject({
      code: 0,
      ok: true,
      problems: [],
    });
  });

  it('keeps serving when its leader is killed and restarted', async () => {
    const { name } = await cluster.leader();
    expect((await here('cluster', 'kill', name)).code).toBe(0);

    const put = await here('kv', 'put', 'after', 'the crash', '--json');
    const up = await here('cluster', 'up', '--json');

    expect(put.code).toBe(0);
    expect(await cluster.process(name)).toEqual({ state: 'stopped' });
    expect(up.code).toBe(73);
    expect(JSON.parse(up.stdout).error).toMatchObject({
      code: 'already-running',
      suggestions: expect.arrayContaining([expect.stringContaining('raft cluster start')]),
    });
    expect((await here('cluster', 'start', name)).code).toBe(0);
    const { index } = JSON.parse(put.stdout);
    await eventually('the node that was killed has the entry', async () => {
      const status = await cluster.status(name);
      return status !== undefined && status.lastApplied >= index;
    });
    expect((await here('log', 'dump', name, '--from', String(index))).stdout).toContain(
      Buffer.from('{"op":"put","key":"after","value":"the crash"}').toString('base64'),
    );
  });

  it('stops, even with a paused node, and keeps its data', async () => {
    const pids = await cluster.pids();
    process.kill(pids[0] ?? 0, 'SIGSTOP');

    expect((await here('cluster', 'down')).code).toBe(0);

    expect(pids).toHaveLength(3);
    expect(areGone(pids)).toBe(true);
    expect((await here('cluster', 'up', '--detach')).code).toBe(0);
    expect((await here('kv', 'get', 'after')).stdout).toBe('the crash');
  });
});
