import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { openDataDisk } from '../../../src/node/data-directory.ts';
import { eraseToken, loadToken } from '../../../src/node/membership/bootstrap-token.ts';
import { moveDataAside } from '../../../src/node/membership/move-data-aside.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it('a volume keeps its own token across restarts, and gets no other once it is erased', async () => {
  const disk = await openDataDisk(temporaryDirectory());
  const token = await loadToken(disk);
  expect(token).toMatch(/^[0-9a-f]{12}$/);
  expect(await loadToken(disk)).toBe(token);
  expect(await loadToken(await openDataDisk(temporaryDirectory()))).not.toBe(token);
  await eraseToken(disk);
  expect(await loadToken(disk)).toBeUndefined();
});

it('a volume whose data was moved aside keeps lost+found, and gets no token', async () => {
  const directory = temporaryDirectory();
  mkdirSync(join(directory, 'lost+found'));
  for (const name of ['startup.json', 'node.json', 'bootstrap-token']) writeFileSync(join(directory, name), '');
  await moveDataAside(directory, '1');
  expect(await loadToken(await openDataDisk(directory))).toBeUndefined();
  expect(readdirSync(directory).sort()).toEqual(['before-rejoin-1', 'lost+found', 'startup.json']);
});
