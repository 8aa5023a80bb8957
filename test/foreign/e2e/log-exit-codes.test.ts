import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { raft } from '../../e2e/commands/in-process.ts';
import { jsonLines } from '../../e2e/commands/runner.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

/** Offsets within entries 29 and 303, which is the last. */
const [EARLY, LAST] = [3_792 + 40, 33_160 + 16];

/** Returns the copy of an etcd member, which has no database, with one bit flipped in its log. */
function damageLog(offset: number): string {
  const dir = temporaryDirectory();
  cpSync(fixturePath('etcd/member-1'), dir, { recursive: true });
  const path = join(dir, 'wal', readdirSync(join(dir, 'wal'))[0] ?? '');
  const bytes = readFileSync(path);
  bytes.writeUInt8(bytes.readUInt8(offset) ^ 1, offset);
  writeFileSync(path, bytes);
  return dir;
}

it.each<[number, ...string[]]>([
  [EARLY, 'blame', 'config/item-1'],
  [EARLY, 'blame', 'config/item-21'],
  [EARLY, 'bisect', '--when', 'index == 100'],
  [EARLY, 'bisect', '--when', 'false'],
  [EARLY, 'stats'],
  [EARLY, 'undelete'],
  [LAST, 'blame', 'config/item-1'],
  [LAST, 'state'],
  [LAST, 'blame', 'absent'],
  [LAST, 'diff', '--keys', `${fixturePath('etcd/member-1')}@100`],
])("with damage at offset %i of etcd's log, log %s %s exits with 65", async (offset, ...args) => {
  const command = ['log', ...args, damageLog(offset)];
  expect(await raft(command)).toMatchObject({ code: 65, stderr: expect.stringContaining('is damaged or incomplete') });
  const { code, stdout } = await raft([...command, '--json']);
  expect(code).toBe(65);
  for (const line of jsonLines(stdout)) expect(line).toMatchObject({ unconfirmed: true });
});

it('log export exits with 65 if it has skipped damage', async () => {
  expect(await raft(['log', 'export', damageLog(EARLY)])).toMatchObject({ code: 65 });
});

it.each([
  ['state', '--at', '20'],
  ['state', '--at', '28'],
  ['bisect', '--when', 'index == 20'],
  ['stats', '--to', '20'],
  ['inspect'],
])('log %s %s %s exits with 0, because the damage does not change its answer', async (...args) => {
  const { code, stdout } = await raft(['log', ...args, damageLog(EARLY), '--json']);
  expect([code, stdout.includes('unconfirmed')]).toEqual([0, false]);
});
