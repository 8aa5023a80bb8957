import { expect, it } from 'vitest';
import { PeerRestarts } from '../../../../src/raft/runtime/telemetry/peer-restarts.ts';
import { helloOf } from '../../transport/hellos.ts';

const run = (startCount: number, incarnation = 'data') =>
  helloOf('2', { run: `run-${startCount}-${incarnation}`, startCount, incarnation });

it('a peer that only greets has not restarted', () => {
  const starts = new PeerRestarts(run(7), 0);
  starts.onHello(run(7), 1_000);

  expect(starts.report(2_000)).toEqual({ count: 0, withinMs: null, lastMs: null });
});

it('restarts count from the last sign of the process before, also those that nobody heard', () => {
  const starts = new PeerRestarts(run(7), 0);
  starts.onHello(run(7), 10_000);
  starts.onHello(run(8), 12_000);
  starts.onHello(run(11), 20_000);

  expect(starts.report(21_000)).toEqual({ count: 4, withinMs: 11_000, lastMs: 1_000, lastAwayMs: 8_000 });
});

it('a start with new data is one restart, and after five minutes it is forgotten', () => {
  const starts = new PeerRestarts(run(7), 0);
  starts.onHello(run(1, 'new data'), 1_000);

  expect(starts.report(1_000).count).toBe(1);
  expect(starts.report(301_000).count).toBe(0);
});
