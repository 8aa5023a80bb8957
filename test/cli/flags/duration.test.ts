import { expect, it } from 'vitest';
import { parseShortDurationMs } from '../../../src/cli/flags/duration.ts';

it.each([
  ['5', 5_000],
  ['0.25', 250],
  ['5s', 5_000],
  ['250ms', 250],
  ['1m30s', 90_000],
  ['1m 30s', 90_000],
  ['0h1m0.5s', 60_500],
  ['1h', 3_600_000],
  // As other programs and people write them.
  ['90 s', 90_000],
  ['5 min', 300_000],
  ['2 minutes 30 seconds', 150_000],
  ['1 hour', 3_600_000],
  ['500 ms', 500],
  ['0.5h', 1_800_000],
  ['PT5M', 300_000],
  ['PT1M30.5S', 90_500],
  ['500', 500_000],
])('a limit of %s is %i ms', (text, milliseconds) => {
  expect(parseShortDurationMs(text)).toBe(milliseconds);
});

it.each([
  '',
  '0',
  '0s',
  '-1',
  '1,5',
  '5 0',
  '3601',
  '2h',
  '30s1m',
  '1m1m',
  '5x',
  '1d',
  '5M',
  'P1M',
  'PT',
  'P',
  '1:30',
  '1m30',
  '-5s',
  '1 hour, 5 min',
])('a limit of "%s" is refused', (text) => {
  expect(() => parseShortDurationMs(text)).toThrow(`not "${text}".`);
});
