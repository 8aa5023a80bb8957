import { expect, it } from 'vitest';
import { TrafficTable } from '../../../src/node/routes/traffic-table.ts';

it('shows who is busy now, and keeps the total', () => {
  let nowMs = 0;
  const table = new TrafficTable({ nowMs: () => nowMs });
  table.record('earlier', 'reads', 9_000, 0);
  nowMs = 5_000;
  table.record('now', 'reads', 3, 10);
  table.record('now', 'writes', 2, 20);
  nowMs = 6_200;
  const clients = [{ name: 'now', reads: 3, writes: 2, bytes: 30, pending: 0 }];
  expect(table.report()).toEqual({ reads: 9_003, refused: 0, denied: 0, readsPerSecond: 3, windowMs: 5_200, clients });
  nowMs = 11_000;
  expect(table.report()).toMatchObject({ readsPerSecond: 0, clients: [] });
});

it('counts a busy latecomer exactly among thousands of passing names, and forgets those', () => {
  const table = new TrafficTable({ nowMs: () => 0 });
  for (let i = 0; i < 20_000; i++) {
    table.record(`job-${i}`, 'reads', 1, 0);
    if (i >= 10_000 && i % 10 === 0) table.record('busy', 'writes', 1, 0);
  }
  table.record('job-5000', 'reads', 50, 0);
  const { clients } = table.report();
  expect(clients).toHaveLength(10);
  expect(clients.slice(0, 2)).toMatchObject([
    { name: 'busy', writes: 1_000 },
    { name: 'job-5000', reads: 50 },
  ]);
});

it('ranks large and waiting calls above a greater number of small ones', () => {
  const table = new TrafficTable({ nowMs: () => 0 });
  table.record('small', 'reads', 200, 2_000);
  table.record('large', 'reads', 20, 20e6);
  table.addPending('waiting', 100);
  expect(table.report().clients.map(({ name }) => name)).toEqual(['large', 'waiting', 'small']);
  table.addPending('waiting', -100);
  expect(table.report().clients).toHaveLength(2);
});
