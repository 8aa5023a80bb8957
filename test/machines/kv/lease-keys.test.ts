import { GCProfiler, getHeapStatistics } from 'node:v8';
import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { TRANSACTION_ITEMS_MAX } from '../../../src/lib/limits.ts';
import { LeaseTable } from '../../../src/machines/kv/lease-table.ts';

/** Lease 1 has the keys, and lease 2 has none. */
function createTable(keys: readonly string[]): LeaseTable {
  return new LeaseTable([
    { id: 1, ttlMs: 1_000, isForKeys: true, keys },
    { id: 2, ttlMs: 1_000, keys: [] },
  ]);
}

function createKeys(length: number): string[] {
  return Array.from({ length }, (_, i) => `key${i}`);
}

/** Includes garbage, so it reveals copying without depending on the host's speed. */
function measureAllocatedBytes(run: () => void): number {
  const profiler = new GCProfiler();
  profiler.start();
  const before = getHeapStatistics().used_heap_size;
  run();
  let bytes = getHeapStatistics().used_heap_size - before;
  for (const { beforeGC, afterGC } of profiler.stop().statistics)
    bytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
  return bytes;
}

it.each<[string, (table: LeaseTable, keys: string[]) => unknown]>([
  ['restoring', (_, keys) => createTable(keys)],
  ['moving', (table, keys) => keys.map((key) => table.attach(key, 2))],
  ['detaching', (table, keys) => keys.map((key) => table.detach(key))],
  ['expiring', (table) => table.end(requirePresent(table.leases.get(1), 'the lease'), { index: 3, timeMs: 0 })],
])('%s the keys of a large lease does not copy the list for each key', (_, change) => {
  const keys = createKeys(TRANSACTION_ITEMS_MAX);
  const table = createTable(keys);
  table.saveLazily();
  expect(measureAllocatedBytes(() => change(table, keys)) / keys.length).toBeLessThan(4_000);
});

it.each([2, 8, 9, 100])('a snapshot has %i keys in order of attachment, and ignores later changes', (count) => {
  const keys = createKeys(count);
  const table = createTable(keys);
  const first = table.saveLazily();
  table.attach('key0', 2);
  table.attach('key0', 1);
  const second = table.saveLazily();
  for (const key of keys) table.attach(key, 2);

  expect([...first].map((lease) => lease.keys)).toEqual([keys, []]);
  expect([...second].map((lease) => lease.keys)).toEqual([[...keys.slice(1), 'key0'], []]);
  expect(table.save()).toEqual([{ id: 2, ttlMs: 1_000, keys }]);
});
