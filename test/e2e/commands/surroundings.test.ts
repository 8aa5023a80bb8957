import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { fixturePath } from '../../logfmt/logs.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './in-process.ts';

it.each([
  ['a directory', '~/tls', ['tls', 'init']],
  ['a file', '"log.csv"', ['log', 'export', fixturePath('seed-log/mixed.log'), '--output']],
])('creates %s whose path looks unexpanded, with a warning', async (_, path, args) => {
  const cwd = temporaryDirectory();
  const { code, stderr } = await raft([...args, path], { cwd });

  expect(stderr).toMatch(/^Warning: .* looks unexpanded/);
  expect(stderr).toContain(join(cwd, path));
  expect([code, existsSync(join(cwd, path))]).toEqual([0, true]);
});
