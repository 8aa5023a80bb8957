import { expect, it } from 'vitest';
import { startStopwatch } from '../../src/client/coordination/lease-keeper.ts';
import { systemClock } from '../../src/raft/clock.ts';

/** Starts a millisecond before the uptime reaches its next second, and then moves each clock. */
function measure({ monotonicMs = 0, wallMs = 0, bootMs = 0 }): number {
  let share = 0;
  const getAgeMs = startStopwatch({
    ...systemClock,
    nowMs: () => share * monotonicMs,
    wallMs: () => share * wallMs,
    bootSeconds: () => Math.floor((999 + share * bootMs) / 1_000),
  });
  share = 1;
  return getAgeMs();
}

it('an uptime in whole seconds does not age a lease early', () => {
  expect(measure({ monotonicMs: 1, wallMs: 1, bootMs: 1 })).toBe(1);
});

it('it counts a sleep even if the wall clock was set back', () => {
  expect(measure({ wallMs: 700, bootMs: 700 })).toBe(700);
  expect(measure({ wallMs: -5_000, bootMs: 60_000 })).toBeGreaterThanOrEqual(60_000);
});
