import { cpSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execaNode } from 'execa';
import { expect, it } from 'vitest';
import { inspect, READER_CLASSES } from '../../e2e/commands/loaded-readers.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

const ETCD_LOG = fixturePath('etcd/member-1/wal/0000000000000000-0000000000000000.wal');

it("still recognizes etcd's log by its content if it is named like a native one", async () => {
  const renamed = join(temporaryDirectory(), 'etcd.log');
  cpSync(ETCD_LOG, renamed);

  const [original, copy] = await Promise.all([inspect(ETCD_LOG), inspect(renamed)]);

  expect(copy.readers).toEqual(READER_CLASSES);
  expect(copy.stdout).toBe(original.stdout);
});

it("reads etcd's log in a directory that also has the remains of a node, but no native log", async () => {
  const dir = temporaryDirectory();
  cpSync(fixturePath('etcd/member-1'), dir, { recursive: true });
  mkdirSync(join(dir, 'log'));
  writeFileSync(join(dir, 'node.json'), '{}');

  expect((await inspect(dir)).stdout).toContain('add member n2');
});

it('explains the failure if an update removes code that the command has yet to load', async () => {
  const root = temporaryDirectory();
  for (const name of ['bin', 'dist', 'package.json', 'oclif.manifest.json'])
    cpSync(join(import.meta.dirname, '../../..', name), join(root, name), { recursive: true });
  const chunks = join(root, 'dist/chunks');
  for (const name of readdirSync(chunks)) if (name.startsWith('formats-')) rmSync(join(chunks, name));

  const { exitCode, stderr } = await execaNode(join(root, 'bin/run.js'), ['log', 'inspect', ETCD_LOG], {
    reject: false,
  });

  expect(exitCode).toBe(1);
  expect(stderr).toContain('If raft was updated while this command ran');
});
