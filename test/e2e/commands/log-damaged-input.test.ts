import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { fixturePath } from '../../logfmt/logs.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './in-process.ts';
import { jsonLines } from './runner.ts';

const run = (...args: string[]) => raft(['log', ...args]);

function createFile(name: string, bytes: Uint8Array): string {
  const path = join(temporaryDirectory(), name);
  writeFileSync(path, bytes);
  return path;
}

/** The code is 65 if the result rests on the damage, and 0 if it does not. */
async function expectWarning(code: 0 | 65, ...args: string[]): Promise<void> {
  expect(await run(...args), args.join(' ')).toMatchObject({ code, stderr: expect.stringContaining('is damaged') });
}

it.each([
  ['zeros.db', Buffer.alloc(9000)],
  ['empty.db.gz', gzipSync('')],
])('%s does not pass as an empty log', async (name, bytes) => {
  const [path, log] = [createFile(name, bytes), createFile('new.log', Buffer.alloc(0))];
  for (const args of [['state'], ['stats'], ['diff', log], ['diff', '--keys', log]])
    await expectWarning(65, ...args, path);
  expect(await run('state', path, '--undecodable')).toMatchObject({ code: 65, stdout: '' });
});

it('log repair refuses a backup of zeros, but an unwritten log is sound', async () => {
  const { code, stdout } = await run('repair', createFile('backup.db', Buffer.alloc(9000)), '--json');
  expect([code, ...jsonLines(stdout)]).toMatchObject([65, { verdict: 'refused' }]);
  const log = createFile('00000000000000000001.log', Buffer.alloc(9000));
  for (const command of ['repair', 'state']) expect(await run(command, log)).toMatchObject({ code: 0, stderr: '' });
});

it('a compacted log without an intact snapshot is damaged', async () => {
  const cwd = temporaryDirectory();
  execFileSync('tar', ['-xzf', '-'], { cwd, input: readFileSync(fixturePath('releases/0.5.0-snapshots.tar.gz')) });
  const node = join(cwd, '0.5.0-snapshots/node1');
  expect(await run('repair', node)).toMatchObject({ code: 0 });
  writeFileSync(join(node, 'snapshots', '00000000000000000001.snapshot'), Buffer.alloc(8192));
  for (const command of ['repair', 'state', 'stats']) await expectWarning(0, command, node);
  for (const name of readdirSync(join(node, 'snapshots'))) writeFileSync(join(node, 'snapshots', name), '');
  expect(await run('repair', node)).toMatchObject({ code: 65, stdout: expect.stringContaining('node rejoin') });
  await expectWarning(0, 'stats', node);
});
