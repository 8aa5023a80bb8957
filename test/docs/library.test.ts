import { expect, it } from 'vitest';
import queue from '../../examples/queue/queue.ts';
import { testMachine } from '../../src/index.ts';
import { blocksOf, exampleIn, readDocument } from './markdown.ts';

const LIBRARY = readDocument('docs/guides/library.md');

it.each(['queue.ts', 'server.ts'])('the manual shows examples/queue/%s', (file) => {
  const source = readDocument(`examples/queue/${file}`);
  const forUsers = source.replace('../../src/index.ts', 'raft-toolkit').replace(/\/\/ biome-ignore.*\n/, '');
  expect(exampleIn(LIBRARY, file)).toBe(forUsers);
});

it('the queue gives a job to another worker if it is not finished in ten seconds', async () => {
  const { commands, queries, advance } = testMachine(queue);
  for (const payload of ['mail', 'report']) await commands.add(payload);
  expect([await commands.take(), await commands.take()].map((job) => job?.id)).toEqual([1, 2]);
  await commands.finish(2);
  advance(9_999);
  expect(await commands.take()).toBeUndefined();
  advance(1);
  expect([await queries.waiting(), await commands.take()]).toEqual([1, { id: 1, payload: 'mail' }]);
});

it("the queue's timer finds the earliest of a million deadlines, of which one is NaN", () => {
  const state = queue.state();
  for (let id = 0; id < 1_000_000; id++) state.deadlines.set(id, 5_000 + id);
  state.deadlines.set(7, Number.NaN);
  expect(queue.timers.retry?.(state)).toBe(5_000);
});

it('the program with createServer says what a machine without snapshots costs', () => {
  const guide = readDocument('docs/guides/plain-machines.md');
  const program = blocksOf(guide).find(({ text }) => text.includes('createServer('))?.text;
  expect(program).toMatch(/Without `snapshot` .* keeps its entire log/);
});
