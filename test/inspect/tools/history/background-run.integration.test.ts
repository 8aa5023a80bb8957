import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { TimeSlice } from '../../../../src/inspect/log/index/time-slice.ts';
import {
  BackgroundRun,
  prioritize,
  throttleBackgroundRuns,
} from '../../../../src/inspect/tools/history/background-run.ts';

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

it('a throttled run leaves turns to other work after each time slice, but still finishes first if that work is long', async () => {
  let turns = 0;
  let isRunDone = false;
  const turnsAtStep: number[] = [];
  const run = new BackgroundRun(async function* () {
    for (let i = 0; i < 3; i++) {
      for (const slice = new TimeSlice(); !slice.isExpired;);
      yield;
    }
  });
  const index = async () => {
    for (; !isRunDone; turns++) await nextTurn();
  };

  const indexed = throttleBackgroundRuns(index());
  await run.resume({
    needsMoreSteps: () => turnsAtStep.length < 3,
    onStep: () => turnsAtStep.push(turns),
    onProgress: () => {},
    onPause: () => {
      isRunDone = true;
    },
  });
  await indexed;

  // Without the throttle, the other work gets one turn between two slices.
  expect(turnsAtStep.at(-1)).toBeGreaterThan(2);
});
