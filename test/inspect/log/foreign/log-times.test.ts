import { expect, it } from 'vitest';
import { LogTimes } from '../../../../src/inspect/log/foreign/log-times.ts';

it('an entry without a time has that of one close by, or is only known to be later', () => {
  const times = new LogTimes();
  times.addHint(2n, { timeMs: 1_000, precision: 'after' });
  times.addHint(5n, { timeMs: 9_000, precision: 'about' });
  times.addHint(8n, { timeMs: 19_000, precision: 'about' });
  // A client that is late says nothing about the time of its entry.
  times.addHint(9n, { timeMs: 3_000, precision: 'about' });
  times.addHint(12n, { timeMs: 900_000, precision: 'after' });

  expect(times.estimateTime(1n)).toBeUndefined();
  expect(times.estimateTime(3n)).toEqual({ timeMs: 9_000, precision: 'about' });
  expect(times.estimateTime(5n)).toEqual({ timeMs: 9_000, precision: 'about' });
  expect(times.estimateTime(6n)).toEqual({ timeMs: 9_000, precision: 'about' });
  expect(times.estimateTime(10n)).toEqual({ timeMs: 19_000, precision: 'after' });
  expect(times.estimateTime(20n)).toEqual({ timeMs: 900_000, precision: 'after' });
  expect(times.findLastEntryAt(10_000, 20n)).toEqual({ index: 5n, latestPossibleIndex: 7n });
});

it('selects the entries that may have been written in a span of time', () => {
  const times = new LogTimes();
  times.addHint(2n, { timeMs: 1_000, precision: 'after' });
  times.addHint(5n, { timeMs: 9_000, precision: 'about' });
  times.addHint(8n, { timeMs: 19_000, precision: 'about' });

  expect(times.findIndexRange(10_000, 15_000)).toEqual({
    from: 6n,
    to: 7n,
    earlierHintAtMs: 9_000,
    laterHintAtMs: 19_000,
  });
  // A member that started at 1,000 can have written entry 3 at any time since.
  expect(times.findIndexRange(5_000, 60_000)).toEqual({ from: 1n, to: undefined });
  // Nothing in a file is newer than the file.
  times.addFileEnd(3n, 4_000);
  expect(times.findIndexRange(5_000, 60_000)).toMatchObject({ from: 4n });
});

it('forgets what replaced entries said', () => {
  const times = new LogTimes();
  times.addHint(5n, { timeMs: 9_000, precision: 'about' });
  times.addHint(6n, { timeMs: 50_000, precision: 'about' });
  times.addHint(5n, { timeMs: 30_000, precision: 'about' });
  expect(times.estimateTime(6n)).toEqual({ timeMs: 30_000, precision: 'after' });
});

it('does not tell the state at a time if only the start of a member is known before', () => {
  const times = new LogTimes();
  times.addHint(2n, { timeMs: 1_000, precision: 'after' });
  times.addHint(90n, { timeMs: 9_000_000, precision: 'after' });
  expect(times.findLastEntryAt(500_000, 99n)).toBeUndefined();
  expect(times.findLastEntryAt(9_500_000, 99n)).toBeUndefined();
  // All of the file was written before.
  times.addFileEnd(99n, 9_400_000);
  expect(times.findLastEntryAt(9_500_000, 99n)).toEqual({ index: 99n });
});
