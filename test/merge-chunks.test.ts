import { mkdirSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { build } from 'esbuild';
import { execaNode } from 'execa';
import { expect, it } from 'vitest';
import { mergeChunks } from '../scripts/merge-chunks.ts';
import { temporaryDirectory } from './support/temporary-directory.ts';

/** `one` and `two` export the same name, and different entry points use them, so each gets a chunk of its own. */
const SOURCES = {
  base: `console.log('base'); export let count = 0; export const increment = () => ++count;`,
  one: `import { increment } from './base.js'; console.log('one', increment()); export const name = 'first';`,
  two: `import { name as first } from './one.js'; import { increment } from './base.js';
    console.log('two', increment(), first); export const name = 'second';`,
  anchor: `import { count } from './base.js'; import { name } from './one.js'; import { name as other } from './two.js';
    console.log(count, name, other, (await import('./lazy.js')).read());`,
  lazy: `import { count, increment } from './base.js'; export const read = () => [increment(), count].join();`,
  left: `import { name } from './one.js'; console.log(name);`,
  right: `import { name } from './two.js'; console.log(name);`,
  library: `import { count } from './base.js'; console.log(count);`,
};

async function bundleAndMerge(anchors = ['anchor']) {
  const dir = temporaryDirectory();
  writeFileSync(join(dir, 'package.json'), '{ "type": "module" }');
  for (const [name, code] of Object.entries(SOURCES)) writeFileSync(join(dir, `${name}.js`), code);
  const { outputFiles } = await build({
    absWorkingDir: dir,
    entryPoints: ['anchor', 'left', 'right', 'library'].map((name) => join(dir, `${name}.js`)),
    outdir: join(dir, 'out'),
    bundle: true,
    splitting: true,
    chunkNames: 'chunks/[name]-[hash]',
    format: 'esm',
    write: false,
  });
  const getPath = (name: string) => join(dir, 'out', `${name}.js`);
  const files = new Map(outputFiles.map(({ path, text }) => [path, text]));
  const merged = await mergeChunks(files, anchors.map(getPath), getPath('library'));
  for (const [path, code] of merged) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, code);
  }
  const run = async (name: string) => (await execaNode(getPath(name))).stdout.split('\n');
  return { names: [...merged.keys()].map((path) => basename(path)), run };
}

it('merges chunks, and keeps their dependency order, their equal names and their shared state', async () => {
  const { names, run } = await bundleAndMerge();

  expect(names.flatMap((name) => /^(chunk|shared)-\w+/.exec(name)?.[0] ?? []).sort()).toEqual([
    'shared-01',
    'shared-11',
  ]);
  expect(await run('anchor')).toEqual(['base', 'one 1', 'two 2 first', '2 first second 3,3']);
  // `left` is no anchor, so it also runs `two`, which it does not import.
  expect(await run('left')).toEqual(['base', 'one 1', 'two 2 first', 'first']);
});

it('renames a lazy chunk if only the merging changes, so that a running process cannot mix two builds', async () => {
  const findLazyChunk = async (...anchors: string[]) =>
    (await bundleAndMerge(anchors)).names.find((name) => name.startsWith('lazy-'));

  expect(await findLazyChunk('anchor')).toBe(await findLazyChunk('anchor'));
  expect(await findLazyChunk('anchor')).not.toBe(await findLazyChunk('anchor', 'left'));
});

it('makes the library load nothing that it did not load before', async () => {
  const { run } = await bundleAndMerge();

  expect(await run('library')).toEqual(['base', '0']);
});
