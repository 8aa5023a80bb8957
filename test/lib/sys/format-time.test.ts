import { expect, it } from 'vitest';
import { formatUtcTime } from '../../../src/lib/sys/format-time.ts';

it('formats a time in UTC as a date does, whichever time came before', () => {
  const timesMs = [0, 7, 1_000.9, 59_999, 60_000, 59_999, -0.5, -1, -60_001, 1_798_000_000_007, 8.64e15, -8.64e15];
  expect(timesMs.map(formatUtcTime)).toEqual(timesMs.map((ms) => new Date(ms).toISOString()));
  expect(() => formatUtcTime(8.64e15 + 1)).toThrow(RangeError);
});
