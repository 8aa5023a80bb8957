import { describe, expect, it } from 'vitest';
import type { Lock } from '../../src/client/coordination/types.ts';
import { claimRun } from '../../src/client/last-run.ts';
import type { Transaction } from '../../src/raft/model/transaction.ts';

const HOUR_MS = 3_600_000;

/** A store whose key never expires, like that of a cluster that keeps changing its leader. */
function createStore(record?: string, applied = true) {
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
      { name: 'job', token: 1, sinceMs: hour * HOUR_MS } as Lock,
      20 * HOUR_MS,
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

  it('runs nothing if the lock is lost, or the key holds something else', async () => {
    await expect(createStore(undefined, false).runsAt(1)).rejects.toMatchObject({ code: 'lease-lost' });
    await expect(createStore('mine').runsAt(1)).rejects.toMatchObject({ code: 'usage' });
  });
});
