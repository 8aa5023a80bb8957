import { cpSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { openDataDisk } from '../../../src/node/data-directory.ts';
import { readStartupSettings, saveStartupSettings } from '../../../src/node/startup-settings.ts';
import { eventually } from '../../support/eventually.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from './cluster-runner.ts';
import { raft, startRaft } from './runner.ts';

it('a node of a local cluster that has lost its data rejoins with one command', async () => {
  await using cluster = await TestCluster.up(3);
  await cluster.put({ color: 'blue' });
  const { dataDir, id } = await cluster.node('node3');
  await cluster.kill('node3');
  rmSync(dataDir, { recursive: true });
  expect(await cluster.run('cluster', 'start', 'node3')).toMatchObject({
    code: 65,
    stderr: expect.stringMatching(/is mounted.*\n +If its data is gone:\n +raft node rejoin node3 /),
  });

  // On a host, an empty directory does not show whose it was.
  const { url } = await cluster.node('node1');
  const rejoinEmptyHost = () => raft(['node', 'rejoin', '--data-dir', temporaryDirectory(), '--server', url]);
  await cluster.leader();
  expect((await rejoinEmptyHost()).stderr).toContain(`raft config remove ${id} --server ${url}`);

  expect(await cluster.run('node', 'rejoin', 'node3', '--server', url)).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('--server is ignored'),
  });

  expect((await rejoinEmptyHost()).stderr).not.toContain('config remove');
  const { members } = await cluster.leader();
  expect(members.map(({ part }) => part)).toEqual(['voter', 'voter', 'voter']);
  await cluster.do('cluster stop node3', 'cluster start node3');
  await eventually(
    'it is up to date',
    async () => (await cluster.status('node3'))?.lastApplied === (await cluster.leader()).lastApplied,
  );
  expect((await cluster.run('kv', 'get', 'color')).stdout).toBe('blue');
});

it('a rejoin shows the writes that a rolled-back cluster lacks, and warns of no others', async () => {
  await using cluster = await TestCluster.up(1);
  const { dataDir } = await cluster.node('node1');
  await cluster.do('cluster add --learner', 'kv put color blue', 'cluster stop node1');
  cpSync(dataDir, `${dataDir}.copy`, { recursive: true });
  await cluster.do('cluster start node1');
  await cluster.put({ color: 'green' });
  const { commitIndex } = await cluster.leader();
  await eventually('node2 has the write', async () => (await cluster.status('node2'))?.lastApplied === commitIndex);
  await cluster.do('cluster stop node2', 'cluster stop node1');
  rmSync(dataDir, { recursive: true });
  renameSync(`${dataDir}.copy`, dataDir);
  rmSync(join((await cluster.node('node2')).dataDir, 'state'));
  await cluster.do('cluster start node1');

  const { stdout, stderr } = await cluster.run('node', 'rejoin', 'node2', '--json');

  expect(stderr).toContain('has committed writes that the cluster lacks');
  expect(JSON.parse(stdout).missingWrites.verdict).toBe('certain');
  const dump = await raft(/raft (log dump .*)/.exec(stderr)?.[1]?.split(' ') ?? []);
  expect(dump).toMatchObject({ code: 0, stdout: expect.stringContaining('green') });
  expect(dump.stdout).not.toContain('blue');
  const again = await cluster.run('node', 'rejoin', 'node2', '--json');
  expect(JSON.parse(again.stdout).missingWrites).toEqual({ verdict: 'none', commands: [] });

  const { oldDataDir } = JSON.parse(stdout);
  const listProblems = async () => JSON.parse((await cluster.run('status', '--json')).stdout).problems;
  const kept = expect.objectContaining({ code: 'old-writes', message: expect.stringContaining(oldDataDir) });
  expect(await listProblems()).toContainEqual(kept);
  rmSync(oldDataDir, { recursive: true });
  await eventually('the report ends', async () => !JSON.stringify(await listProblems()).includes('old-writes'));
});

it('a learner of a local cluster rejoins as a learner, unless it was on its way to a vote', async () => {
  await using cluster = await TestCluster.up(1);
  const listParts = async () => (await cluster.leader()).members.map(({ part }) => part).toSorted();
  await cluster.do('cluster add --learner', 'node rejoin node2');
  expect(await listParts()).toEqual(['learner', 'voter']);

  // An interrupted join leaves a learner whose saved settings ask for a vote.
  await cluster.do('cluster stop node2');
  const { dataDir } = await cluster.node('node2');
  const saved = requirePresent(await readStartupSettings(dataDir), 'the settings');
  const servers = [(await cluster.node('node1')).url];
  await saveStartupSettings(await openDataDisk(dataDir), { ...saved, join: { servers, part: 'voter' } });
  await cluster.do('node rejoin node2');

  expect(await listParts()).toEqual(['voter', 'voter']);
});

it('a removed node prints the command that adds it again', async () => {
  const path = temporaryDirectory();
  const [first, second] = (await reservePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const start = async (id: string) => {
    const place = ['--id', id, '--data-dir', join(path, id), '--peers', `1=${first},2=${second}`];
    const node = startRaft(['node', 'run', ...place]);
    onTestFinished(() => void node.child.kill('SIGKILL'));
    await node.line(/ listens on /);
    return node;
  };
  const [, removed] = await Promise.all([start('1'), start('2')]);
  const servers = ['--server', `${first},${second}`, '--timeout', '60'];
  expect(await raft(['config', 'remove', '2', '--force', ...servers])).toMatchObject({ code: 0 });
  const { code, stdout } = await removed.ended;
  expect(code).toBe(0);

  const [, command = ''] = /To add it again: raft (.*)$/m.exec(stdout) ?? [];
  const again = startRaft(command.split(' '));
  await again.line(/this node is now a voter/);
  again.child.kill('SIGTERM');
  expect((await again.ended).code).toBe(0);
});
