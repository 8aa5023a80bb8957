import { spawnSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { blocksOf, exampleIn, ROOT, readDocument } from './markdown.ts';

const LIBRARY = readDocument('docs/guides/library.md');
const TIMEOUT_MS = 30_000;

it.each(['queue.ts', 'server.ts'])('the manual shows examples/queue/%s', (file) => {
  const source = readDocument(`examples/queue/${file}`);
  const forUsers = source.replace('../../src/index.ts', 'raft-toolkit').replace(/\/\/ biome-ignore.*\n/, '');
  expect(exampleIn(LIBRARY, file)).toBe(forUsers);
});

it('the program with createServer says what a machine without snapshots costs', () => {
  const program = blocksOf(LIBRARY).find(({ language }) => language === 'js')?.text;
  expect(program).toMatch(/Without `snapshot` .* keeps its entire log/);
});

it(
  'the program with createServer in docs/guides/library.md works as it is printed',
  () => {
    const program = blocksOf(LIBRARY).find(({ language }) => language === 'js')?.text ?? '';
    const directory = temporaryDirectory();
    mkdirSync(join(directory, 'node_modules'));
    symlinkSync(ROOT, join(directory, 'node_modules/raft-toolkit'));
    const port = '7700 + Number(server.id)';
    expect(program).toContain(port);
    // The ports of the example may be in use here.
    writeFileSync(join(directory, 'example.mjs'), program.replace(port, '0'));
    const run = spawnSync(process.execPath, ['example.mjs'], {
      cwd: directory,
      encoding: 'utf8',
      timeout: TIMEOUT_MS,
    });
    expect(run.stderr).toBe('');
    const [, promised] = /It prints `([^`]+)`/.exec(LIBRARY) ?? [];
    // On a busy machine there may be several elections, and each adds an entry.
    const withoutIndexes = (text: string | undefined) => text?.replaceAll(/\d+/g, 'N');
    expect(withoutIndexes(run.stdout)).toBe(withoutIndexes(`${promised}\n`));
  },
  TIMEOUT_MS,
);
