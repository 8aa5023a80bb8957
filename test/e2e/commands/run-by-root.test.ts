import { chown, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { canReadCheckout, startRaft, unusedUrl } from './runner.ts';

const SERVICE = 12_345;

it('a node that root has run once is started again by its service', async ({ skip }) => {
  skip(process.getuid?.() !== 0, 'only root can start a process with another user id');
  const parent = temporaryDirectory();
  await chown(parent, SERVICE, SERVICE);
  skip(!canReadCheckout({ uid: SERVICE, gid: SERVICE }), 'other users cannot read this checkout');
  const dataDir = join(parent, 'data');
  await mkdir(dataDir);
  await chown(dataDir, SERVICE, SERVICE);
  const args = ['node', 'run', '--data-dir', dataDir];
  const { host } = new URL(await unusedUrl());

  const byRoot = startRaft([...args, '--id', '1', '--listen', host], { cwd: parent });
  await byRoot.line(/leader in term/);
  // The lock stays behind.
  byRoot.child.kill('SIGKILL');
  await byRoot.ended;
  const byService = startRaft(args, { user: SERVICE, cwd: parent });
  await byService.line(/leader in term/);
  byService.child.kill('SIGTERM');

  expect((await byService.ended).code).toBe(0);
});
