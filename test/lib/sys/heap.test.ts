import { totalmem } from 'node:os';
import { afterEach, expect, it, vi } from 'vitest';
import { readHeapBytesMax } from '../../../src/lib/sys/heap.ts';

const MIB = 2 ** 20;

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

it.each([
  ['--max-old-space-size-percentage=10', 100],
  ['--max-old-space-size-percentage 10 --max-old-space-size=64', 100],
  ['--max-old-space-size=256 --max_old_space_size_percentage="12.55"', 125],
  ['--max-old-space-size-percentage=10 --max-old-space-size-percentage=20', 200],
])('reads %s in a container of 1000 MiB', (options, mib) => {
  vi.spyOn(process, 'constrainedMemory').mockReturnValue(1000 * MIB);
  vi.stubEnv('NODE_OPTIONS', options);
  expect(readHeapBytesMax()).toBe(mib * MIB);
});

it.each([0, 2 ** 64])("takes a percentage of the host's memory if the limit is %d", (limitBytes) => {
  vi.spyOn(process, 'constrainedMemory').mockReturnValue(limitBytes);
  vi.stubEnv('NODE_OPTIONS', '--max-old-space-size-percentage=0.25');
  expect(readHeapBytesMax()).toBe(Math.floor(totalmem() / MIB / 400) * MIB);
});
