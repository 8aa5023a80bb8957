import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { moveDataAside } from '../../../src/node/membership/move-data-aside.ts';
import { readSurvivor } from '../../../src/operate/recovery/read-survivor.ts';
import { recoverNode } from '../../../src/operate/recovery/recover-node.ts';
import { NodeDisk } from '../../../src/raft/storage/node-disk.ts';
import { replaceFile } from '../../../src/raft/storage/small-file.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft, startNode } from './runner.ts';

beforeAll(() => {
  const umask = process.umask(0o022);
  return () => process.umask(umask);
});

const readMode = (path: string) => (statSync(path).mode & 0o777).toString(8);

/** The different modes of everything inside a directory. */
function listModes(directory: string): readonly string[] {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return [...new Set(names.map((name) => readMode(join(directory, name))))].sort();
}

it('new data, snapshots, backups and exports are private', async () => {
  const cwd = temporaryDirectory();
  const node = await startNode(join(cwd, 'data'));
  onTestFinished(async () => void (await node.stop('SIGKILL')));
  expect(await node.run('kv', 'put', 'a', '1')).toMatchObject({ code: 0 });
  for (const command of [
    `snapshot save saved --server ${node.url} --timeout 60`,
    `backup copies --once --server ${node.url}`,
    `snapshot restore saved --output . --peers 1=${node.url}`,
    'log export data --output exported',
  ])
    expect(await raft(command.split(' '), { cwd })).toMatchObject({ code: 0 });
  await node.stop('SIGTERM');

  expect(listModes(cwd)).toEqual(['600', '700']);
});

it.each([
  ['g+rX', ['640', '750']],
  ['a+rX', ['644', '755']],
])('data on a mount point is private until chmod %s, which also holds for later files', async (change, modes) => {
  const data = join(temporaryDirectory(), 'data');
  mkdirSync(data);
  const node = await startNode(data);
  onTestFinished(async () => void (await node.stop('SIGKILL')));
  expect(await node.run('kv', 'put', 'a', '1')).toMatchObject({ code: 0 });
  await node.stop('SIGTERM');
  expect([readMode(data), listModes(data)]).toEqual(['755', ['600', '700']]);

  execFileSync('chmod', ['-R', change, data]);
  await recoverNode(await readSurvivor('node', data), 'recovered', '0');
  await moveDataAside(data, '1');
  await replaceFile(await NodeDisk.create(data), 'state', new Uint8Array(1));

  expect(listModes(data)).toEqual(modes);
});
