import { chmod, readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { writeFileAtomic } from '../../../src/lib/sys/atomic-write.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it('a file has its name only when it is whole, and the other one stays until then', async () => {
  const dir = temporaryDirectory();
  const path = join(dir, 'x');
  const seen: string[] = [];
  async function* pieces(before: string) {
    yield 'first ';
    seen.push(await readFile(path, 'utf8').catch(() => 'nothing'));
    yield Buffer.from(before);
  }

  await writeFileAtomic(path, pieces('second'));
  await writeFileAtomic(path, pieces('third'), { overwrite: true });

  expect(seen).toEqual(['nothing', 'first second']);
  expect(await readFile(path, 'utf8')).toBe('first third');
  expect(await readdir(dir)).toEqual(['x']);
});

it('a file that another command creates meanwhile is not replaced', async () => {
  const dir = temporaryDirectory();
  const path = join(dir, 'x');

  const late = writeFileAtomic(path, ['mine'], { beforeRename: () => writeFile(path, 'theirs') });

  await expect(late).rejects.toMatchObject({ code: 'EEXIST' });
  expect(await readFile(path, 'utf8')).toBe('theirs');
  expect(await readdir(dir)).toEqual(['x']);
});

it('a file that is refused before it has its name is removed', async () => {
  const dir = temporaryDirectory();
  const refuse = () => Promise.reject(new Error('damaged'));

  await expect(writeFileAtomic(join(dir, 'x'), ['a'], { beforeRename: refuse })).rejects.toThrow('damaged');

  expect(await readdir(dir)).toEqual([]);
});

// Windows has no permission bits.
it.skipIf(process.platform === 'win32')('a replaced file keeps its mode', async () => {
  const path = join(temporaryDirectory(), 'x');
  await writeFile(path, 'a');
  await chmod(path, 0o640);

  await writeFileAtomic(path, ['b'], { overwrite: true });

  expect((await stat(path)).mode & 0o777).toBe(0o640);
});
