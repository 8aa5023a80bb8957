import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { reservePorts } from '../../support/reserve-ports.ts';
import { TestCluster } from './cluster-runner.ts';
import { type Ended, patient, raft, startRaft } from './runner.ts';

let cluster: TestCluster;
let file: string;

const run = (...args: readonly string[]): Promise<Ended> => raft(patient(args), { cwd: dirname(cluster.dir) });

/** One cluster for these tests, which depend on their order. */
beforeAll(async () => {
  cluster = await TestCluster.up(3);
  file = join(dirname(cluster.dir), 'backup.snapshot');
  await cluster.put({ 'user/ann': '1', 'user/bob': '2', greeting: 'hello' });
});

afterAll(() => cluster[Symbol.asyncDispose]());

it('any node saves everything that was acknowledged, to a new file', async () => {
  const { id } = await cluster.leader();
  const follower = (await cluster.read()).nodes.find((node) => node.id !== id)?.url ?? '';
  const saved = await run('snapshot', 'save', file, '--server', follower, '--json');
  expect(saved.code).toBe(0);
  const shown = JSON.parse((await run('snapshot', 'inspect', file, '--json')).stdout);
  const verified = JSON.parse((await run('log', 'verify', file, '--json')).stdout);
  expect(verified).toEqual({ file, snapshotOf: String(shown.index), ok: true });
  await writeFile(`${file}.cut`, (await readFile(file)).subarray(0, -1));
  expect(await run('log', 'verify', `${file}.cut`)).toMatchObject({
    code: 65,
    stdout: `${file}.cut: DAMAGED, a snapshot\n`,
  });
  expect(shown).toMatchObject({
    index: JSON.parse(saved.stdout).index,
    keys: 3,
    prefixes: [
      { name: 'user/', entries: 2 },
      { name: '', entries: 1 },
    ],
  });
  expect(shown.members).toHaveLength(3);
  expect(await run('snapshot', 'save', file, '--dir', cluster.dir)).toMatchObject({ code: 73 });
});

it('a new cluster starts with the state, and refuses nodes of the old one', async () => {
  const restored = await TestCluster.create('restored');
  try {
    const up = ['cluster', 'up', '-n', '1', '--base-port', '0', '--detach', '--restore', file];
    const started = await restored.run(...up);
    expect(started).toMatchObject({ code: 0, stdout: expect.stringContaining('Log indexes jump by 2^32') });
    expect(started.stdout).toContain('raft kv list');
    expect(started.stdout).not.toContain('raft kv put');
    const lists = await Promise.all([restored, cluster].map((each) => each.run('kv', 'list')));
    expect(lists[0]?.stdout).toBe(lists[1]?.stdout);
    expect((await restored.run('kv', 'put', 'user/ann', '3')).code).toBe(0);
    const { id, url } = await cluster.node('node1');
    const added = await restored.run('config', 'add', `${id}=${url}`);
    expect(added).toMatchObject({ code: 78, stderr: expect.stringContaining('cluster') });
    expect(await restored.run(...up)).toMatchObject({ code: 78 });
  } finally {
    await restored[Symbol.asyncDispose]();
  }
});

it('the data directories of other members start where they are', async () => {
  const [port = 0] = await reservePorts(1);
  const output = join(dirname(cluster.dir), 'nodes');
  const url = `http://127.0.0.1:${port}`;
  const created = await run('snapshot', 'restore', file, '--peers', `7=${url}`, '--output', output, '--json');
  const { nodes } = JSON.parse(created.stdout);
  const node = startRaft(['node', 'run', '--id', '7', '--data-dir', nodes[0].dataDir, '--listen', `127.0.0.1:${port}`]);
  await node.line(/leader in term/);
  expect(await run('kv', 'get', 'user/bob', '--server', url)).toMatchObject({ code: 0, stdout: '2' });
  node.child.kill('SIGTERM');
  expect((await node.ended).code).toBe(0);
});

it('a damaged file is refused', async () => {
  const damaged = join(dirname(cluster.dir), 'damaged');
  await writeFile(damaged, 'raft-snapshot 1\n');
  for (const args of [
    ['inspect', damaged],
    ['restore', damaged, '--peers', '1=http://127.0.0.1:7600', '-o', 'new'],
  ])
    expect(await run('snapshot', ...args)).toMatchObject({
      code: 65,
      stderr: expect.stringContaining('not a snapshot'),
    });
  const refused = await run('cluster', 'up', '--dir', 'never-created', '--base-port', '0', '--restore', damaged);
  expect(refused).toMatchObject({ code: 65, stderr: expect.stringContaining('not a snapshot') });
  expect(refused.stderr).not.toContain('never-created');
});
