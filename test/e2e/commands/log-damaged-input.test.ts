import { execFileSync } from 'node:child_process';
import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { fixturePath } from '../../logfmt/logs.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './in-process.ts';
import { jsonLines } from './runner.ts';

const run = (...args: string[]) => raft(['log', ...args]);
const zero = (bytes: Buffer) => bytes.fill(0);
const cutTo = (length: number) => (bytes: Buffer) => bytes.subarray(0, length);

function createFile(name: string, bytes: Uint8Array): string {
  const path = join(temporaryDirectory(), name);
  writeFileSync(path, bytes);
  return path;
}

function copyDamaged(fixture: string, file: string, damage: (bytes: Buffer) => Buffer): string {
  const directory = temporaryDirectory();
  cpSync(fixturePath(fixture), directory, { recursive: true });
  writeFileSync(join(directory, file), damage(readFileSync(join(directory, file))));
  return directory;
}

async function expectWarning(...args: string[]): Promise<void> {
  expect(await run(...args), args.join(' ')).toMatchObject({ code: 0, stderr: expect.stringContaining('is damaged') });
}

it.each([
  ['zeros.db', Buffer.alloc(9000)],
  ['empty.db.gz', gzipSync('')],
])('%s does not pass as an empty log', async (name, bytes) => {
  const [path, log] = [createFile(name, bytes), createFile('new.log', Buffer.alloc(0))];
  for (const args of [['state'], ['stats'], ['diff', log], ['diff', '--keys', log]]) await expectWarning(...args, path);
  expect(await run('state', path, '--undecodable')).toMatchObject({ code: 65, stdout: '' });
});

it('log repair refuses a backup of zeros, but an unwritten log is sound', async () => {
  const { code, stdout } = await run('repair', createFile('backup.db', Buffer.alloc(9000)), '--json');
  expect([code, ...jsonLines(stdout)]).toMatchObject([65, { verdict: 'refused' }]);
  const log = createFile('00000000000000000001.log', Buffer.alloc(9000));
  for (const command of ['repair', 'state']) expect(await run(command, log)).toMatchObject({ code: 0, stderr: '' });
});

it.each([0, 17_000])('an etcd database cut to %i bytes is noticed, although the log has every key', async (length) => {
  const directory = copyDamaged('etcd/kubernetes', 'member/snap/db', cutTo(length));
  for (const command of ['state', 'stats']) await expectWarning(command, directory);
  expect(await run('state', directory, '--undecodable')).toMatchObject({ code: 65, stdout: '' });
});

it.each([
  ['consul-kv', 'raft/snapshots/2-24-1798139973831/state.bin', zero],
  ['vault/v1', 'vault.db', cutTo(28_000)],
])('damage beside the log of %s gets a warning', async (fixture, file, damage) => {
  const [directory, intact] = [copyDamaged(fixture, file, damage), fixturePath(fixture)];
  for (const args of [['state'], ['stats'], ['diff', intact], ['diff', '--keys', intact]])
    await expectWarning(...args, directory);
});

it.each([
  ['consul-kv', 'raft/raft.db', cutTo(28_000)],
  ['etcd/kubernetes', 'member/wal/0000000000000000-0000000000000000.wal', cutTo(4000)],
])('log state warns if a saved state hides the damaged log of %s', async (fixture, file, damage) => {
  await expectWarning('state', copyDamaged(fixture, file, damage));
});

it('a compacted log without an intact snapshot is damaged', async () => {
  const cwd = temporaryDirectory();
  execFileSync('tar', ['-xzf', '-'], { cwd, input: readFileSync(fixturePath('releases/0.5.0-snapshots.tar.gz')) });
  const node = join(cwd, '0.5.0-snapshots/node1');
  expect(await run('repair', node)).toMatchObject({ code: 0 });
  writeFileSync(join(node, 'snapshots', '00000000000000000001.snapshot'), Buffer.alloc(8192));
  for (const command of ['repair', 'state', 'stats']) await expectWarning(command, node);
  for (const name of readdirSync(join(node, 'snapshots'))) writeFileSync(join(node, 'snapshots', name), '');
  expect(await run('repair', node)).toMatchObject({ code: 65, stdout: expect.stringContaining('node rejoin') });
  await expectWarning('stats', node);
});
