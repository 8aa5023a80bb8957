import { expect, it } from 'vitest';
import { formatRecentTime } from '../../../src/lib/sys/format-time.ts';
import { formatBytes, formatCount, formatDuration } from '../../../src/lib/text/format.ts';

it.each([
  [null, '-'],
  [0, '0 ms'],
  [0.84, '0.8 ms'],
  [9.96, '10 ms'],
  [999.6, '1 s'],
  [1_240, '1.2 s'],
  [59_400, '59 s'],
  [59_600, '60 s'],
  [3_599_999, '59 min'],
  [90_000_000, '25 h'],
  [400 * 86_400_000, '400 d'],
])('%d milliseconds are %s', (ms, words) => {
  expect(formatDuration(ms, 'compact')).toBe(words);
});

it.each([
  [0, '0 B'],
  [999, '999 B'],
  [999_700, '1 MB'],
  [82_400_000, '82 MB'],
  [1_230_000_000, '1.2 GB'],
])('%d bytes are %s', (bytes, words) => {
  expect(formatBytes(bytes, 'compact')).toBe(words);
});

it('shortens long counts', () => {
  expect([1_204, 230_400, 12_000_000].map(formatCount)).toEqual(['1,204', '230k', '12M']);
});

it('gives the date of what was more than a day ago', () => {
  const now = new Date(2026, 4, 12, 14, 3, 12).getTime();
  expect(formatRecentTime(now - 1_000, now)).toBe('14:03:11');
  expect(formatRecentTime(now - 3 * 86_400_000, now)).toBe('2026-05-09 14:03');
});
