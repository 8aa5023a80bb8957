import { describe, expect, it, onTestFinished } from 'vitest';
import type { Lock } from '../../src/client/coordination/types.ts';
import { claimRun } from '../../src/client/last-run.ts';
import { testStore, withLock } from '../../src/index.ts';
import type { Transaction } from '../../src/raft/model/transaction.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

/** A store whose key never expires, like that of a cluster that keeps changing its leader. */
function createStore(record?: string, applied = true, intervalMs = 20 * HOUR_MS) {
  const store = {
    get: async () => record,
    async transaction({ changes: [change] }: Transaction) {
      if (!applied) return { applied: false, failed: [] } as const;
      record = change?.op === 'put' ? change.value : undefined;
      return { applied: true, index: 1 } as const;
    },
  };
  const runsAt = async (hour: number, waitedHours = 0) =>
    (await claimRun(
      store,
      { name: 'job', token: 1, sinceMs: Math.round(hour * HOUR_MS) } as Lock,
      intervalMs,
      waitedHours * HOUR_MS,
    )) === undefined;
  return { runsAt };
}

describe('--at-most-every', () => {
  it.each([
    ['counts from the last run, not from the last attempt', [3, 3, 22, 23, 24, 47], [3, 23, 47]],
    ['waits only one interval after a clock that was years ahead', [90_000, 3, 22, 27], [90_000, 27]],
  ])('%s', async (_, attempts, expected) => {
    const { runsAt } = createStore();
    const runs: number[] = [];
    for (const hour of attempts) if (await runsAt(hour)) runs.push(hour);
    expect(runs).toEqual(expected);
  });

  it('skips for a caller that has only waited out a slow run', async () => {
    const { runsAt } = createStore();
    expect([await runsAt(3), await runsAt(25, 22), await runsAt(28, 1)]).toEqual([true, false, true]);
  });

  it.each([
    [3_000, 300],
    [DAY_MS, MINUTE_MS],
  ])('lets a job with an interval of %i ms be %i ms early', async (intervalMs, earlyMs) => {
    const { runsAt } = createStore(undefined, true, intervalMs);
    const dueMs = intervalMs - earlyMs;
    const runs: boolean[] = [];
    for (const ms of [0, dueMs - 1, dueMs]) runs.push(await runsAt(ms / HOUR_MS));
    expect(runs).toEqual([true, false, true]);
  });

  it('runs a daily job at most a minute early for a caller that polls each minute', async () => {
    const { runsAt } = createStore(undefined, true, DAY_MS);
    const minutes: number[] = [];
    for (let minute = 0; minute <= 3 * 1_440; minute++) if (await runsAt(minute / 60)) minutes.push(minute);
    expect(minutes).toEqual([0, 1_439, 2 * 1_439, 3 * 1_439]);
  });

  it('does not run the ticks that queued behind a slow run back to back', async () => {
    const { runsAt } = createStore(undefined, true, HOUR_MS);
    expect(await runsAt(0)).toBe(true);
    // That run takes three and a half hours, and the next a quarter of an hour.
    expect([await runsAt(3.5, 2.5), await runsAt(3.75, 1.75), await runsAt(3.75, 0.75)]).toEqual([true, false, false]);
    expect([await runsAt(4), await runsAt(5)]).toEqual([false, true]);
  });

  it('runs a job on each tick of a schedule with the same period', async () => {
    const store = testStore();
    onTestFinished(() => store.close());
    const days: number[] = [];
    for (let day = 0; day < 5; day++, store.advance(DAY_MS))
      await Promise.all([1, 2, 3].map(() => withLock(store, 'job', () => days.push(day), { atMostEveryMs: DAY_MS })));
    expect(days).toEqual([0, 1, 2, 3, 4]);
  });

  it('runs nothing if the lock is lost, or the key holds something else', async () => {
    await expect(createStore(undefined, false).runsAt(1)).rejects.toMatchObject({ code: 'lease-lost' });
    await expect(createStore('mine').runsAt(1)).rejects.toMatchObject({ code: 'usage' });
  });
});
