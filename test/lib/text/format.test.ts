import { expect, it } from 'vitest';
import { formatBytes, formatDuration, groupDigits } from '../../../src/lib/text/format.ts';

it.each([
  [740, '1 s', '0.7 s', '740 milliseconds'],
  [1_400, '1 s', '1.4 s', '1 second 400 milliseconds'],
  [90_000, '90 s', '90 s', '1 minute 30 seconds'],
  [5_400_000, '90 minutes', '90 minutes', '1 hour 30 minutes'],
  [172_800_000, '2 days', '2 days', '2 days'],
])('formats %d ms as "%s", "%s" or "%s"', (ms, sentence, precise, exact) => {
  expect(formatDuration(ms)).toBe(sentence);
  expect(formatDuration(ms, 'precise')).toBe(precise);
  expect(formatDuration(ms, 'exact')).toBe(exact);
});

it.each([
  [0, '0 kB', '0 B'],
  [1_023, '1 kB', '1023 B'],
  [1_024, '1 kB', '1.0 KiB'],
  [1_572_864, '1.6 MB', '1.5 MiB'],
  [2 ** 50, '1125899906.8 MB', '1024.0 TiB'],
])('formats %d bytes as "%s" or "%s"', (bytes, sentence, binary) => {
  expect(formatBytes(bytes)).toBe(sentence);
  expect(formatBytes(bytes, 'binary')).toBe(binary);
});

it.each([0, 999, 1_000, -123, -1_204, 123_456, 7_000_000])('groups the digits of %i as English does', (integer) => {
  expect(groupDigits(integer)).toBe(integer.toLocaleString('en'));
});
