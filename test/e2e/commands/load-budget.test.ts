// A start costs what it loads. Raise a budget only after you have looked for the import that exceeds it.

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { sum } from '../../../src/lib/math.ts';

const DIST = join(import.meta.dirname, '../../../dist');

const STATIC_IMPORT = /^(?:import|export) [^;]*?"(\.[^"]+)";$/gm;
const ANY_IMPORT = /\b(?:from |import ?\(?)"(\.[^"]+\.js)"/g;

/** The built files that begin with these paths, and all that they import. */
function listLoaded(entries: readonly string[], imports = STATIC_IMPORT): readonly string[] {
  const built = readdirSync(DIST, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.js'));
  const findEntry = (entry: string) => built.find((name) => name.replace(/(-\w{8})?\.js$/, '') === entry) ?? entry;
  const files = new Set(entries.map((entry) => join(DIST, findEntry(entry))));
  for (const file of files)
    for (const [, path = ''] of readFileSync(file, 'utf8').matchAll(imports)) files.add(join(dirname(file), path));
  return [...files];
}

const readCode = (files: readonly string[]) => files.map((file) => readFileSync(file, 'utf8')).join('\n');

it.each([
  { entries: ['cli/main', 'commands/kv/get'], filesMax: 14, kilobytesMax: 1110 },
  { entries: ['cli/main', 'commands/command'], filesMax: 17, kilobytesMax: 1135 },
  { entries: ['cli/main', 'commands/status'], filesMax: 64, kilobytesMax: 1495 },
  { entries: ['cli/main', 'commands/config/set'], filesMax: 48, kilobytesMax: 1300 },
  { entries: ['cli/main', 'commands/top', 'chunks/run-top'], filesMax: 132, kilobytesMax: 3070 },
  { entries: ['cli/main', 'commands/log/inspect', 'chunks/run-inspector'], filesMax: 112, kilobytesMax: 3190 },
  { entries: ['cli/main', 'commands/node/run', 'chunks/run-node'], filesMax: 104, kilobytesMax: 3195 },
  { entries: ['cli/completion/print-choices'], filesMax: 7, kilobytesMax: 30 },
])('$entries load at most $filesMax files and $kilobytesMax kB', ({ entries, filesMax, kilobytesMax }) => {
  const files = listLoaded(entries);

  expect(files.length).toBeLessThanOrEqual(filesMax);
  expect(sum(files.map((file) => statSync(file).size)) / 1000).toBeLessThanOrEqual(kilobytesMax);
  // src/net/http/node-http.ts says why.
  expect(readCode(files).match(/^import .*"(node:)?http";$/gm)).toBeNull();
});

it.each(['verify', 'inspect', 'dump', 'state', 'blame', 'diff', 'stats'])(
  'log %s starts without other systems',
  (name) => {
    const code = readCode(listLoaded(['cli/main', `commands/log/${name}`, 'chunks/run-inspector']));

    expect(code).toContain('// src/inspect/');
    expect(code.match(/^\/\/ src\/foreign\/.*/gm)).toBeNull();
  },
);

// Both rewrites of scripts/bundle-program.ts match the text of esbuild's output, which an update may change.
it('a command imports no built-in module, which would load its lazy exports', () => {
  const code = readCode(listLoaded(['cli/main', 'commands/kv/get']));

  expect(code).toMatch(/^var \{.*\} = globalThis\.process\.getBuiltinModule\("node:fs"\);$/m);
  expect(code.match(/^import [^;]*"node:.*/gm)).toBeNull();
});

it('each CommonJS module of a command is compiled at once, so that it enters the compile cache', () => {
  const code = readCode(listLoaded(['cli/main', 'commands/kv/get']));
  const openings = code.match(/(?<=\b__commonJS\()[^(]*\(\w*/g) ?? [];

  expect(openings.length).toBeGreaterThan(50);
  expect(openings.filter((opening) => !opening.endsWith(': (function'))).toEqual([]);
});

it('neither the library nor the completion of commands and nodes loads oclif', () => {
  const hasOclif = (files: readonly string[]) => readCode(files).includes('// node_modules/@oclif/core/');
  const completion = listLoaded(['cli/completion/print-choices']);
  const lazy = readCode(completion).match(/cluster-file-\w{8}\.js/g) ?? [];

  expect(lazy).toHaveLength(1);
  expect(hasOclif(listLoaded(['cli/main']))).toBe(true);
  expect(hasOclif(listLoaded(['index'], ANY_IMPORT))).toBe(false);
  expect(hasOclif([...completion, ...listLoaded(lazy.map((name) => `chunks/${name}`))])).toBe(false);
});
