import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { raft } from '../../e2e/commands/in-process.ts';
import { jsonLines } from '../../e2e/commands/runner.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

it.each([
  ['stats', { space: { isExact: false } }],
  ['undelete', { type: 'deletion' }],
])('log %s marks what it reads from a backup with a wrong hash', async (command, result) => {
  const [path, bytes] = [join(temporaryDirectory(), 'backup.db'), readFileSync(fixturePath('etcd/backup.db'))];
  writeFileSync(path, bytes.fill(0, bytes.length - 32));
  const { code, stdout, stderr } = await raft(['log', command, path, '--json']);
  expect(code).toBe(65);
  expect(jsonLines(stdout)[0]).toMatchObject({ ...result, unconfirmed: true });
  expect(stderr).toContain('its SHA-256 is wrong');
  expect(stderr).not.toContain('every change');
});
