import { expect, it } from 'vitest';
import { RaftError } from '../../../../src/lib/errors.ts';
import { DiskCheck } from '../../../../src/raft/runtime/maintenance/disk-check.ts';
import { SimClock } from '../../../../src/testing/sim/world/clock.ts';

const IDLE_MS = 60_000;

it('a disk that hangs is noticed without a write of a client, and holds up only the first who asks', async () => {
  const clock = new SimClock();
  const check = new DiskCheck({ clock, store: { writeAgain: () => new Promise(() => {}) } });
  const asked = check.run(IDLE_MS);
  await clock.run(clock.nowMs() + 2_000);
  await asked;
  expect(check.elapsedMs).toBe(2_000);
  await check.run(IDLE_MS);
});

it('a disk that refuses writes says why, until it takes them again', async () => {
  const clock = new SimClock();
  const errors = [new RaftError('disk-failed', 'Cannot write: read-only.')];
  const check = new DiskCheck({
    clock,
    store: {
      writeAgain: async () => {
        const error = errors.pop();
        if (error !== undefined) throw error;
      },
    },
  });
  await check.run(IDLE_MS);
  expect([check.failure, check.elapsedMs]).toEqual(['Cannot write: read-only', 0]);
  clock.after(5_000, () => {});
  await clock.run(clock.nowMs() + 5_000);
  await check.run(IDLE_MS);
  expect(check.failure).toBeUndefined();
});

it('a disk that has just written is not tested', async () => {
  let tests = 0;
  const check = new DiskCheck({ clock: new SimClock(), store: { writeAgain: async () => void tests++ } });
  await check.run(100);
  expect(tests).toBe(0);
});
