import { cp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { createLog } from '../../support/survivor-log.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from './cluster-runner.ts';
import { raft } from './runner.ts';

it('a cluster that has lost two of three disks goes on with the third, and without the old nodes', async () => {
  const cluster = await TestCluster.up(3);
  onTestFinished(() => cluster[Symbol.asyncDispose]());
  await cluster.put({ color: 'blue' });
  await cluster.do('cluster stop node3');
  await cluster.put({ size: 'big' });
  const { stdout } = await cluster.run('recover', 'plan', 'node3');
  expect(stdout).toContain('The cluster accepts writes, so no recovery is needed.');
  expect(stdout).not.toMatch(/cluster down|recover apply/);
  await cluster.do('cluster down');
  expect(await cluster.run('recover', 'apply', 'node3')).toMatchObject({
    code: 3,
    stderr: expect.stringContaining('--force'),
  });
  const refused = await cluster.run('recover', 'apply');
  expect(refused).toMatchObject({ code: 3, stderr: expect.stringContaining('are a majority') });

  for (const name of ['node1', 'node3']) await rm((await cluster.node(name)).dataDir, { recursive: true });
  const plan = await cluster.run('recover', 'plan', '--json');
  expect(JSON.parse(plan.stdout)).toMatchObject({ startFrom: 'node2', isMajority: false });
  await cluster.do('recover apply', 'cluster start');
  expect(await cluster.run('kv', 'get', 'color')).toMatchObject({ code: 0, stdout: 'blue' });
  // `cluster start` does not wait until the empty nodes have joined.
  await eventually('all three vote', async () => {
    const { members } = await cluster.leader();
    return members.filter(({ part }) => part === 'voter').length === 3;
  });
  await cluster.do('kv put color green', 'cluster kill node2', 'kv put color red');
  expect(await cluster.run('kv', 'get', 'color')).toMatchObject({ code: 0, stdout: 'red' });
});

it("recovering a copy of a node leaves the node's local cluster alone", async () => {
  const cluster = await TestCluster.up(3);
  onTestFinished(() => cluster[Symbol.asyncDispose]());
  await cluster.do('kv put color blue', 'cluster down');
  const { dataDir } = await cluster.node('node1');
  const copy = join(temporaryDirectory(), 'copy');
  await cp(dataDir, copy, { recursive: true });

  expect((await cluster.run('recover', 'plan', dataDir)).stdout).toMatch(/raft cluster down.*\n.*recover apply.*\n$/);
  expect((await cluster.run('recover', 'plan', copy)).stdout).toMatch(
    /is a copy, change the original.*\n.*recover apply/,
  );
  expect(await cluster.run('recover', 'apply', copy)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining(`raft node run --data-dir ${copy}`),
  });
  await cluster.do('cluster start');
  expect(await cluster.run('kv', 'get', 'color')).toMatchObject({ code: 0, stdout: 'blue' });
});

it('a damaged log and an old copy cost nothing: the plan names the commands that bring back a majority', async () => {
  const cluster = await TestCluster.up(3);
  onTestFinished(() => cluster[Symbol.asyncDispose]());
  const [damaged, old] = [(await cluster.node('node1')).dataDir, (await cluster.node('node2')).dataDir];
  await cluster.do('kv put color blue', 'cluster stop node2');
  await cp(old, `${old}.copy`, { recursive: true });
  await cluster.do('cluster start node2', 'kv put color green', 'kv put size big', 'cluster down');
  await rm(old, { recursive: true });
  await cp(`${old}.copy`, old, { recursive: true });
  const log = join(damaged, 'log', '00000000000000000001.log');
  const bytes = await readFile(log);
  const at = bytes.indexOf('green');
  bytes[at] = (bytes[at] ?? 0) ^ 1;
  await writeFile(log, bytes);

  expect(await cluster.run('recover', 'apply')).toMatchObject({
    code: 3,
    stderr: expect.stringContaining('can be repaired'),
  });
  expect(await cluster.run('recover', 'apply', 'node1', '--force')).toMatchObject({
    code: 65,
    stderr: expect.stringContaining('Nothing was changed'),
  });
  const { stdout } = await cluster.run('recover', 'plan');
  const next = stdout.slice(stdout.indexOf('Next:')).match(/(?<=^ {2}raft ).*/gm) ?? [];
  expect(next).toHaveLength(4);
  for (const command of next) expect(await raft(command.split(' '))).toMatchObject({ code: 0 });

  expect(await cluster.run('kv', 'get', 'color')).toMatchObject({ code: 0, stdout: 'green' });
  expect((await cluster.leader()).members.map(({ part }) => part)).toEqual(['voter', 'voter', 'voter']);
});

it('status leads to a recovery if every node has truncated its last entry', async () => {
  const cluster = await TestCluster.up(3);
  onTestFinished(() => cluster[Symbol.asyncDispose]());
  await cluster.do('kv put color blue', 'kv put size big', 'cluster down');
  for (const name of ['node1', 'node2', 'node3']) {
    const { dataDir } = await cluster.node(name);
    // A node never truncates an entry that its commit file covers.
    await rm(join(dataDir, 'commit'), { force: true });
    const log = join(dataDir, 'log', '00000000000000000001.log');
    const bytes = await readFile(log);
    bytes[bytes.length - 1] = (bytes.at(-1) ?? 0) ^ 1;
    await writeFile(log, bytes);
  }
  await cluster.do('cluster start');

  await eventually('status names the cause and the next command', async () => {
    const { stdout } = await cluster.run('status');
    return /No leader: node1, node2 and node3 truncated entries.*\n {2}raft recover plan/.test(stdout);
  });
  await cluster.do('cluster down');
  expect((await cluster.run('recover', 'plan')).stdout).toContain('do not show which acknowledged writes');
  await cluster.do('recover apply', 'cluster start');
  expect(await cluster.run('kv', 'get', 'color')).toMatchObject({ code: 0, stdout: 'blue' });
});

it('logs that contradict each other are recovered only with --force', async () => {
  const parent = temporaryDirectory();
  await createLog(parent, '1', [1, 3, 3, 3], 4);
  await createLog(parent, '2', [1, 2, 2], 3);
  const directories = ['1', '2'].map((name) => join(parent, name));

  const plan = await raft(['recover', 'plan', ...directories]);
  expect(plan.stdout).toContain('The logs contradict each other.');
  expect(plan.stdout).not.toContain('All acknowledged writes');
  expect(await raft(['recover', 'apply', ...directories])).toMatchObject({
    code: 3,
    stderr: expect.stringContaining('The logs contradict each other'),
  });
  expect(await raft(['recover', 'apply', ...directories, '--force'])).toMatchObject({ code: 0 });
});

it('a damaged log with later entries is given up only with --force, even if none is known to be committed', async () => {
  const directory = temporaryDirectory();
  await createLog(directory, '1', [1, 1], 1);
  await createLog(directory, '2', [1, 1, 1, 1], 1);
  const segment = join(directory, '2/log/00000000000000000001.log');
  await writeFile(segment, (await readFile(segment)).fill(0xff, 30, 32));

  expect(await raft(['recover', 'apply', '1', '2'], { cwd: directory })).toMatchObject({
    code: 3,
    stderr: expect.stringContaining('The damaged log of 2 has entries that 1 lacks.'),
  });
});
