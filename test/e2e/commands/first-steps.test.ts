import { afterAll, beforeAll, expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { TestCluster } from './cluster-runner.ts';
import { damagedLog, inspect } from './inspect-terminal.ts';
import { raft } from './runner.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.up(2);
});

afterAll(() => cluster[Symbol.asyncDispose]());

it('raft cluster up leads to the cluster that has its port', async () => {
  await using other = await TestCluster.create();
  const { host, port } = new URL((await cluster.node('node1')).url);

  // On a slow host, the node may answer too late.
  await eventually('the error names the node', async () => {
    const { code, stderr } = await other.run('cluster', 'up', '-n', '1', '--base-port', port);
    expect(code).toBe(73);
    return stderr.includes(`raft top --server ${host}\n`);
  });
});

it('raft cluster up tells a second terminal where to go, and suggests raft top', async () => {
  await using other = await TestCluster.create();
  const up = other.start('cluster', 'up', '-n', '1', '--base-port', '0');
  await up.line(/Ctrl-C stops all nodes/);
  up.child.kill('SIGINT');

  expect((await up.ended).stdout).toMatch(/another terminal:\n {2}cd '?\/.*\n[\s\S]*\n {2}raft top /);
});

it('the value of a switch does not become an argument', async () => {
  const put = await cluster.run('command', 'put', 'a', '1', '--json=true');
  const list = await cluster.run('kv', 'list', '--json=false');

  expect(JSON.parse(put.stdout)).toHaveProperty('index');
  expect(await cluster.get('a')).toBe('1');
  expect(list.stdout).toMatch(/^a\b/);
});

it('raft log diff calls local nodes by name in its text, and by path in JSON', async () => {
  const text = await cluster.run('log', 'diff', '--entries');
  const json = await raft(['log', 'diff', cluster.dir, '--json']);

  expect(text.stdout).toMatch(/^node1: \d+ entr.*\nnode2: /m);
  expect(JSON.parse(json.stdout).logs[0].log).toBe((await cluster.node('node1')).dataDir);
});

it('raft config set names the members that it removes and adds', async () => {
  const set = async (...args: readonly string[]) => (await cluster.run('config', 'set', ...args)).stdout;

  expect(await set('node1', '--dry-run')).toMatch(/^Would remove node2\.\n.* Nothing was changed\.\n$/s);
  expect(await set('node1')).toMatch(/^Configuration \d+: voters node1\.\nRemoved node2\.\n$/);
  expect(await set('node1', 'node2')).toMatch(/\nAdded node2\.\n$/);
});

it.each(['false', '0', ''])('CI=%s does not turn off the full screen', async (value) => {
  await inspect(damagedLog(), [], { env: { CI: value } }).shows(/\? help {2}q quit/);
});
