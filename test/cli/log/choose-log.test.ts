import { join } from 'node:path';
import { expect, it } from 'vitest';
import { chooseLog, listLogs } from '../../../src/cli/log/choose-log.ts';
import { createClusterDirectory } from './cluster-directory.ts';

it('chooses a node for a missing argument or a cluster directory, and says which', async () => {
  const { dir } = await createClusterDirectory();
  const notes: string[] = [];
  const request = { command: 'log dump' as const, note: (text: string) => notes.push(text) };

  expect(await chooseLog(undefined, { ...request, flags: { dir } })).toBe(join(dir, 'node1'));
  expect(await chooseLog(dir, { ...request, flags: {} })).toBe(join(dir, 'node1'));
  expect(await chooseLog('node2', { ...request, flags: { dir } })).toBe('node2');
  expect(notes).toEqual(Array(2).fill('Reading the log of node1, which has the most committed entries.'));
});

it('expands a missing argument or a cluster directory to all nodes', async () => {
  const { dir } = await createClusterDirectory();
  const all = [join(dir, 'node1'), join(dir, 'node2')];

  expect(await listLogs(undefined, dir)).toEqual(all);
  expect(await listLogs(dir, undefined)).toEqual(all);
  expect(await listLogs('node2', dir)).toEqual(['node2']);
});

it('looks nowhere else if --dir has no cluster', async () => {
  const { parent } = await createClusterDirectory();

  await expect(
    chooseLog(undefined, { command: 'log dump' as const, flags: { dir: parent }, note: () => {} }),
  ).rejects.toMatchObject({
    code: 'usage',
    message: `There is no cluster in ${parent}.`,
  });
});
