import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { raft } from '../../e2e/commands/in-process.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

const run = (...args: string[]) => raft(['log', ...args]);
const zero = (bytes: Buffer) => bytes.fill(0);
const cutTo = (length: number) => (bytes: Buffer) => bytes.subarray(0, length);

function copyDamaged(fixture: string, file: string, damage: (bytes: Buffer) => Buffer): string {
  const directory = temporaryDirectory();
  cpSync(fixturePath(fixture), directory, { recursive: true });
  writeFileSync(join(directory, file), damage(readFileSync(join(directory, file))));
  return directory;
}

/** The code is 65 if the result rests on the damage, and 0 if it does not. */
async function expectWarning(code: 0 | 65, ...args: string[]): Promise<void> {
  expect(await run(...args), args.join(' ')).toMatchObject({ code, stderr: expect.stringContaining('is damaged') });
}

it.each([0, 17_000])('an etcd database cut to %i bytes is noticed, although the log has every key', async (length) => {
  const directory = copyDamaged('etcd/kubernetes', 'member/snap/db', cutTo(length));
  await expectWarning(0, 'state', directory);
  await expectWarning(length === 0 ? 0 : 65, 'stats', directory);
  expect(await run('state', directory, '--undecodable')).toMatchObject({ code: 65, stdout: '' });
});

it.each([
  ['consul-kv', 'raft/snapshots/2-24-1798139973831/state.bin', zero, 0],
  ['vault/v1', 'vault.db', cutTo(28_000), 65],
] as const)('damage beside the log of %s gets a warning', async (fixture, file, damage, statsCode) => {
  const [directory, intact] = [copyDamaged(fixture, file, damage), fixturePath(fixture)];
  for (const args of [['state'], ['diff', intact], ['diff', '--keys', intact]])
    await expectWarning(0, ...args, directory);
  // Its report includes the size of a database.
  await expectWarning(statsCode, 'stats', directory);
});

it.each([
  ['consul-kv', 'raft/raft.db', cutTo(28_000), 65],
  ['etcd/kubernetes', 'member/wal/0000000000000000-0000000000000000.wal', cutTo(4000), 0],
] as const)('log state warns if a saved state hides the damaged log of %s', async (fixture, file, damage, code) => {
  await expectWarning(code, 'state', copyDamaged(fixture, file, damage));
});
