import { setImmediate } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { RunSchedule } from '../../../src/cli/kv/run-schedule.ts';

/** The runs whose numbers `fails` selects fail. */
function startSchedule(fails: (run: number) => boolean = () => false, runMs = 100) {
  vi.useFakeTimers({ now: 0, toFake: ['setTimeout', 'clearTimeout', 'Date'] });
  onTestFinished(() => void vi.useRealTimers());
  const onLongWait = vi.fn();
  const schedule = new RunSchedule(onLongWait);
  const stop = new AbortController();
  const startTimes: number[] = [];
  const tryRun = async () => {
    const run = startTimes.push(Date.now());
    await new Promise((resolve) => setTimeout(resolve, runMs));
    return !fails(run);
  };
  const onEnd = vi.fn();
  void schedule.serve(tryRun, stop.signal).then(onEnd);
  const advanceTo = (ms: number) => setImmediate().then(() => vi.advanceTimersByTimeAsync(ms - Date.now()));
  const requestAt = async (...times: number[]) => {
    for (const ms of times) await advanceTo(ms).then(schedule.request);
  };
  return { stop, startTimes, onLongWait, onEnd, advanceTo, requestAt };
}

it('runs only on request, and merges the requests during a run into one more', async () => {
  const { startTimes, advanceTo, requestAt } = startSchedule();
  await requestAt(10, 20, 30, 40, 500);
  await advanceTo(100_000);
  expect(startTimes).toEqual([10, 110, 500]);
});

it('doubles the pause up to 30 s, and resets it after a success', async () => {
  const { startTimes, advanceTo, requestAt } = startSchedule((run) => run !== 8 && run !== 10);
  await requestAt(0, 200_000);
  await advanceTo(300_000);
  expect(startTimes).toEqual([0, 1_100, 3_200, 7_300, 15_400, 31_500, 61_600, 91_700, 200_000, 201_100]);
});

it('a request ends the pause, or skips it if it came during the failed run', async () => {
  const { startTimes, advanceTo, requestAt } = startSchedule((run) => run < 3);
  await requestAt(0, 500, 550);
  await advanceTo(100_000);
  expect(startTimes).toEqual([0, 500, 600]);
});

it.each([
  { stopMs: 50, endsAtOnce: false },
  { stopMs: 500, endsAtOnce: true },
])('a stop at $stopMs ms waits for a run, but not for a pause', async ({ stopMs, endsAtOnce }) => {
  const { stop, startTimes, onEnd, advanceTo, requestAt } = startSchedule(() => true);
  await requestAt(0);
  await advanceTo(stopMs);
  stop.abort();
  await advanceTo(stopMs + 1);
  expect(onEnd.mock.calls.length > 0).toBe(endsAtOnce);
  await advanceTo(600);
  expect(onEnd).toHaveBeenCalled();
  expect([startTimes, vi.getTimerCount()]).toEqual([[0], 0]);
});

it('says once that a request has waited long for a run, but not that a run is long', async () => {
  const { onLongWait, advanceTo, requestAt } = startSchedule(undefined, 200_000);
  await requestAt(0, 100_000, 110_000);
  await advanceTo(129_000);
  expect(onLongWait).not.toHaveBeenCalled();
  await advanceTo(500_000);
  expect(onLongWait.mock.calls).toEqual([[30_000]]);
});
