import { expect, it, onTestFinished } from 'vitest';
import { defineMachine, startNode } from '../../src/index.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

it("a burst from a node's own program enters the log only as far as the window allows", async () => {
  const machine = defineMachine({
    name: 'sink',
    version: 1,
    state: () => ({}),
    commands: { add: (_, text: string) => text.length },
  });
  const node = await startNode({ machine, dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  onTestFinished(node.stop);
  const controller = new AbortController();
  const add = (text: string) => node.commands.add(text, { timeoutMs: 60_000, signal: controller.signal });
  await add('open the session');

  const calls = Array.from({ length: 30 }, () => add('x'.repeat(1_000_000)).catch(({ code }) => code));
  await Promise.race(calls);
  controller.abort();

  // Four fit, and each answer admits one more.
  expect((await Promise.all(calls)).slice(8)).toEqual(Array(22).fill('stopping'));
});
