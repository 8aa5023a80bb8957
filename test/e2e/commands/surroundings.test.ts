import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { fixturePath } from '../../logfmt/logs.ts';
import { THIS_PROGRAM } from '../../support/real-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from './cluster-runner.ts';
import { raft } from './in-process.ts';
import { createEnvironment } from './runner.ts';

it.each([
  ['a directory', '~/tls', ['tls', 'init']],
  ['a file', '"log.csv"', ['log', 'export', fixturePath('seed-log/mixed.log'), '--output']],
])('creates %s whose path looks unexpanded only after ./', async (_, path, args) => {
  const cwd = temporaryDirectory();

  expect(await raft([...args, path], { cwd })).toMatchObject({ code: 2, stderr: expect.stringContaining('expand') });
  expect(existsSync(join(cwd, path))).toBe(false);
  expect(await raft([...args, `./${path}`], { cwd })).toMatchObject({ code: 0 });
  expect(existsSync(join(cwd, path))).toBe(true);
});

const LOG = fixturePath('seed-log/mixed.log');

it('refuses an address as a destination, even if a local directory has its name', async () => {
  const cwd = temporaryDirectory();
  mkdirSync(join(cwd, 's3:/bucket'), { recursive: true });
  const exportTo = (output: string) => raft(['log', 'export', LOG, '--output', output], { cwd });

  const refused = await exportTo('s3://bucket/log.csv');
  expect(refused).toMatchObject({ code: 2, stderr: expect.stringContaining('not to s3:// addresses') });
  expect(existsSync(join(cwd, 's3:/bucket/log.csv'))).toBe(false);
  expect(await exportTo('./s3:/bucket/log.csv')).toMatchObject({ code: 0 });
});

function runInDeletedDirectory(...args: readonly string[]) {
  const script = 'mkdir gone && cd gone && rmdir ../gone && exec "$@"';
  const options = { cwd: temporaryDirectory(), env: createEnvironment(), encoding: 'utf8' } as const;
  return spawnSync('sh', ['-c', script, 'sh', process.execPath, THIS_PROGRAM, ...args], options);
}

it.each([
  ['status', 66],
  ['tls init', 73],
])('%s names a deleted working directory as the cause', (command, status) => {
  const stderr = expect.stringMatching(/^Error: The working directory no longer exists/);
  expect(runInDeletedDirectory(...command.split(' '))).toMatchObject({ status, stderr });
});

it('starts a cluster at an absolute path from a deleted working directory, beside placeholder files', async () => {
  await using cluster = await TestCluster.create();
  mkdirSync(cluster.dir);
  for (const name of ['.DS_Store', '.gitkeep']) writeFileSync(join(cluster.dir, name), '');
  const up = runInDeletedDirectory('cluster', 'up', '-n', '1', '--base-port', '0', '--detach', '--dir', cluster.dir);
  expect(up.status, up.stderr).toBe(0);
});
