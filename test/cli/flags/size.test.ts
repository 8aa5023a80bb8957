import { expect, it } from 'vitest';
import { parseSize } from '../../../src/cli/flags/flags.ts';

const LIMITS = { min: 0, max: 10_000_000 };

it.each([
  ['0', 0],
  ['16384', 16_384],
  [' 128 bytes', 128],
  ['128B', 128],
  ['16KiB', 16_384],
  ['16 KiB', 16_384],
  ['16Ki', 16_384],
  ['16k', 16_384],
  ['16K', 16_384],
  ['16KB', 16_000],
  ['16kb', 16_000],
  ['1M', 1_048_576],
  ['1.5MB', 1_500_000],
  ['1.1MB', 1_100_000],
  ['0.5MiB', 524_288],
  ['1_000', 1_000],
  ['1,000', 1_000],
  ['1,000,000', 1_000_000],
])('a size of "%s" is %i bytes', (text, bytes) => {
  expect(parseSize(text, LIMITS)).toBe(bytes);
});

it.each(['', '-1', '1.5', '0.3KiB', '1e3', '10,00,000', '1G', '16 k B', '16x', 'KiB', '0x10'])(
  'a size of "%s" is refused',
  (text) => {
    expect(() => parseSize(text, LIMITS)).toThrow(/^(Expected a size from 0 to 10000000 bytes|.* ambiguous)/);
  },
);

it.each([
  ['1.000', 'Write 1000 or 1.0000'],
  ['1.024KiB', 'Write 1024KiB or 1.0240KiB'],
  ['1,5MB', 'Write 1.5MB'],
])('a size of "%s" is ambiguous', (text, advice) => {
  expect(() => parseSize(text, LIMITS)).toThrow(
    expect.objectContaining({ message: expect.stringContaining('ambiguous'), suggestions: [advice] }),
  );
});
