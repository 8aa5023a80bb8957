import { expect, it } from 'vitest';
import { findAxisMax, renderAreaChart, renderSparkline, renderTimeTicks } from '../../../../src/cli/tui/top/chart.ts';

it('draws only 0 with the lowest mark, and nothing for an unknown value', () => {
  expect(renderSparkline([0, 1, 1_000, null, 500])).toBe('▁▂█ ▅');
  expect(renderAreaChart([0, 1, 1_000, null, null, null, 500, 1_000], 2)).toEqual([' ⡇ ⣸', '⣠⡇ ⣿']);
});

it('ends the scale at a round number that can be halved', () => {
  expect([null, 0, 3, 100, 101, 450, 801].map((value) => findAxisMax([value]))).toEqual([
    2, 2, 4, 100, 200, 600, 1_000,
  ]);
});

it.each([
  [1_000, 25, '───────── -20s ──── -10s ─── now '],
  [3_000, 30, ' -1m30s ─── -1m ───── -30s ─── now '],
  [30_000, 25, '───────── -10m ──── -5m ──── now '],
  [7_200_000, 25, '───── -48h ────── -24h ───── now '],
  [1_000, 5, '──────────────────────────── now '],
])('labels the time below cells of %i ms, %i of them', (cellMs, count, axis) => {
  expect(renderTimeTicks({ cellMs, count }, 32)).toBe(axis);
});
