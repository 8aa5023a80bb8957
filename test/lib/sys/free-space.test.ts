import { expect, it } from 'vitest';
import { countFreeBytes } from '../../../src/lib/sys/free-space.ts';

it.each([
  [{ blocks: 9, bavail: 2, bsize: 4096 }, 8192],
  [{ blocks: 9, bavail: 2, bsize: 1_048_576, frsize: 4096 }, 8192],
  [{ blocks: 0, bavail: 0, bsize: 4096 }, Number.POSITIVE_INFINITY],
])('%o has %d free bytes', (stats, bytes) => expect(countFreeBytes(stats)).toBe(bytes));
