import { expect, it } from 'vitest';
import { computeTransferTimeoutMs } from '../../src/lib/limits.ts';

it('a message of 1 MB has time to arrive over a link of 4 Mbit/s, and a short one does not wait longer', () => {
  const linkBytesPerMs = 500;
  expect(computeTransferTimeoutMs(1_000, 1_000_000)).toBeGreaterThan(1_000_000 / linkBytesPerMs);
  expect(computeTransferTimeoutMs(1_000, 1_000)).toBe(1_000);
});
