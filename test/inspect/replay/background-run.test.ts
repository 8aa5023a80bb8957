import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { BackgroundRun, prioritize } from '../../../src/inspect/replay/background-run.ts';

it.each(['succeeds', 'fails'])('a background run waits until prioritized work %s, and then continues', async (end) => {
  const order: string[] = [];
  const readRows = async () => {
    for (let i = 0; i < 3; i++) await nextTurn();
    order.push('rows');
    if (end === 'fails') throw new Error('fails');
    return 'succeeds';
  };
  const run = new BackgroundRun(async function* () {
    yield;
  });

  const result = prioritize(readRows()).catch((error: Error) => error.message);
  await run.resume({
    needsMoreSteps: () => !order.includes('step'),
    onStep: () => order.push('step'),
    onProgress: () => {},
    onPause: (error) => order.push(error?.message ?? 'pause'),
  });

  expect(await result).toBe(end);
  expect(order).toEqual(['rows', 'step', 'pause']);
});
