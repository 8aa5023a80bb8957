import { afterAll, beforeAll, expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { TestCluster } from '../commands/cluster-runner.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.up(3);
});

afterAll(() => cluster[Symbol.asyncDispose]());

it('raft bench reads and writes as many keys as asked for, and accounts for every answer', async () => {
  const flags = ['--duration', '1', '--connections', '4', '--reads', '50', '--keys', '5', '--size', '10'];
  const ended = await cluster.run('bench', ...flags, '--json');
  expect(ended).toMatchObject({ code: 0, stderr: '' });
  const { writes, reads, errors, histogram } = JSON.parse(ended.stdout);
  expect({ errors, isMixed: writes > 0 && reads > 0 }).toEqual({ errors: {}, isMixed: true });
  const counts: readonly { readonly count: number }[] = histogram;
  expect(counts.reduce((sum, { count }) => sum + count, 0)).toBe(writes + reads);
  const listed = await cluster.run('kv', 'list', 'bench/', '--json');
  const items = listed.stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  expect(items.map(({ value }) => value.length)).toEqual([10, 10, 10, 10, 10]);
});

it('raft bench sends no more than the rate that was asked for', async () => {
  const ended = await cluster.run('bench', '--duration', '1', '--rate', '40', '--json');
  expect(JSON.parse(ended.stdout).writes).toBeLessThanOrEqual(40);
  expect(JSON.parse(ended.stdout).optimum).not.toBeNull();
  expect((await cluster.run('bench', '--duration', '2')).stdout).toMatch(
    /writes\/s.*\nlatency: p50 .*\n.*Maximum for one connection/s,
  );
});

it('raft bench continues after its leader is paused, and after the next one is killed', async () => {
  const bench = cluster.start('bench', '--duration', '600', '--connections', '4', '--rate', '100');
  const waitForLoad = async () => {
    const { commitIndex } = await cluster.leader();
    await eventually('writes arrive', async () => (await cluster.leader()).commitIndex > commitIndex + 20);
  };
  await waitForLoad();
  const { name, pid } = await cluster.leader();
  const other = name === 'node1' ? 'node2' : 'node1';
  process.kill(pid, 'SIGSTOP');
  const readLastIndex = async () => (await cluster.status(other))?.lastIndex ?? 0;
  const pausedIndex = await readLastIndex();
  await eventually('writes reach the others', async () => (await readLastIndex()) > pausedIndex + 20);
  process.kill(pid, 'SIGCONT');

  await cluster.kill((await cluster.leader()).name);
  await waitForLoad();

  bench.child.kill('SIGINT');
  expect((await bench.ended).code).toBe(130);
});
