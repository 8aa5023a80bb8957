import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { writeNewFile } from '../../../src/cli/io/new-file.ts';
import { TempDir } from '../../inspect/temp-dir.ts';

async function* pieces() {
  yield 'first ';
  yield Buffer.from('second');
}

it('a new file has all pieces', async () => {
  await using dir = await TempDir.make();
  const path = join(dir.path, 'x.csv');

  await writeNewFile(path, pieces());

  expect(await readFile(path, 'utf8')).toBe('first second');
});

it('a new file that cannot be completed is removed', async () => {
  await using dir = await TempDir.make();
  async function* failing() {
    yield 'first ';
    throw new Error('the log ends here');
  }

  await expect(writeNewFile(join(dir.path, 'x.csv'), failing())).rejects.toThrow('the log ends here');

  expect(await readdir(dir.path)).toEqual([]);
});

it('a new file never replaces another one, and needs a directory', async () => {
  await using dir = await TempDir.make();
  const path = join(dir.path, 'x.csv');
  await writeFile(path, 'theirs');

  for (const taken of [path, join(dir.path, 'none', 'x.csv'), ''])
    await expect(writeNewFile(taken, pieces())).rejects.toMatchObject({ code: 'cannot-create' });

  expect(await readdir(dir.path)).toEqual(['x.csv']);
  expect(await readFile(path, 'utf8')).toBe('theirs');
});
