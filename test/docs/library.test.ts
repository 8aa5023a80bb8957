import { expect, it } from 'vitest';
import { blocksOf, exampleIn, readDocument } from './markdown.ts';

const LIBRARY = readDocument('docs/guides/library.md');

it.each(['queue.ts', 'server.ts'])('the manual shows examples/queue/%s', (file) => {
  const source = readDocument(`examples/queue/${file}`);
  const forUsers = source.replace('../../src/index.ts', 'raft-toolkit').replace(/\/\/ biome-ignore.*\n/, '');
  expect(exampleIn(LIBRARY, file)).toBe(forUsers);
});

it('the program with createServer says what a machine without snapshots costs', () => {
  const program = blocksOf(LIBRARY).find(({ language }) => language === 'js')?.text;
  expect(program).toMatch(/Without `snapshot` .* keeps its entire log/);
});
