import { syncBuiltinESMExports } from 'node:module';
import { totalmem } from 'node:os';
import v8 from 'node:v8';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { throwIfHeapIsFull } from '../../../src/inspect/log/foreign/bounded-memory.ts';
import { readHeapBytesMax } from '../../../src/lib/sys/heap.ts';
import { reserveHeap } from '../../../src/lib/sys/heap-guard.ts';

const MIB = 2 ** 20;

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
  syncBuiltinESMExports();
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

function mockHeapLimit(mib: number) {
  const statistics = { ...v8.getHeapStatistics(), heap_size_limit: mib * MIB };
  const spy = vi.spyOn(v8, 'getHeapStatistics').mockReturnValue(statistics);
  syncBuiltinESMExports();
  return spy;
}

it.each([
  [256, 12, ''],
  [2_048, 96, ''],
  [4_096, 96, ''],
  [58, 6, '--max-heap-size=64'],
  [220, 48, '--max-heap-size=268'],
  [504, 96, '--max-heap-size=600'],
])('leaves the young generation out of a heap of %d + %d MiB %s', (oldMib, youngMib, options) => {
  // The test runner has an option that sizes the young generation.
  const execArgv = process.execArgv.splice(0);
  onTestFinished(() => void process.execArgv.push(...execArgv));
  vi.stubEnv('NODE_OPTIONS', options);
  mockHeapLimit(oldMib + youngMib);
  expect(readHeapBytesMax()).toBeLessThanOrEqual(oldMib * MIB);
  expect(readHeapBytesMax()).toBeGreaterThan(0.98 * oldMib * MIB);
});

it('neither measures nor guards the heap on Bun', () => {
  Reflect.set(process.versions, 'bun', '1.5.0');
  onTestFinished(() => void Reflect.deleteProperty(process.versions, 'bun'));
  const measure = mockHeapLimit(1);
  reserveHeap('The state', MIB);
  throwIfHeapIsFull();
  expect(measure).not.toHaveBeenCalled();
});
