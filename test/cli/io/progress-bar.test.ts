import { expect, it } from 'vitest';
import { formatMibPerSecond, formatProgressLine } from '../../../src/cli/io/progress-bar.ts';

it('a bar says how much is done, how fast, and how long it will take', () => {
  const mib = 1024 * 1024;
  expect(
    formatProgressLine('Checking', { done: 250 * mib, total: 1000 * mib, elapsedMs: 500 }, formatMibPerSecond),
  ).toBe('Checking ██████░░░░░░░░░░░░░░░░░░ 25%  500 MiB/s, 2 s left');
  expect(formatProgressLine('Checking', { done: 0, total: 0, elapsedMs: 1 }, formatMibPerSecond)).toContain('100%');
});

it('says how long the work has taken if nobody knows how much there is', () => {
  const progress = { done: 900, total: undefined, elapsedMs: 3_000 };
  expect(formatProgressLine('Applying', progress, (perSecond, { done }) => `${done} lines, ${perSecond}/s`)).toBe(
    'Applying  900 lines, 300/s, 3 s',
  );
});
