import { PerformanceObserver } from 'node:perf_hooks';
import { expect, it, onTestFinished, vi } from 'vitest';
import { HeapMonitor } from '../../src/node/heap-monitor.ts';

/** A heap of 1,000,000 bytes, which the test collects. `filling-heap.test.ts` has a real one. */
const heap = {
  bytesMax: 1e6,
  usedBytes: 0,
  onCollection: () => {},
  readUsedBytes: () => heap.usedBytes,
  observeFullCollections(onCollection: () => void) {
    heap.onCollection = onCollection;
    return new PerformanceObserver(() => {});
  },
};

function collectTo(usedBytes: number): void {
  heap.usedBytes = usedBytes;
  heap.onCollection();
}

/** Starts with a state that was read when the log had 1,000 bytes. */
function start(usedBytes: number, state: { bytes: number; objectCount: number }) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const monitor = new HeapMonitor(heap);
  monitor.watchUntil(new Promise(() => {}), { info() {}, warn() {} });
  collectTo(usedBytes);
  monitor.onStateRead({ ...state, isDone: true }, 1_000);
  return monitor;
}

it.for([
  { what: 'text, below 80%', usedBytes: 799_000, bytes: 700_000, objectCount: 1, isFull: false },
  { what: 'text, at 80%', usedBytes: 800_000, bytes: 700_000, objectCount: 1, isFull: true },
  { what: 'rows whose table fits', usedBytes: 500_000, bytes: 450_000, objectCount: 3_500, isFull: false },
  { what: 'rows whose table does not fit', usedBytes: 500_000, bytes: 450_000, objectCount: 3_600, isFull: true },
  { what: 'a small state in a large program', usedBytes: 900_000, bytes: 49_000, objectCount: 1, isFull: false },
])('with $what, the heap is full: $isFull', ({ usedBytes, isFull, ...state }) => {
  expect(start(usedBytes, state).isFull(1_000)).toBe(isFull);
});

it('counts the rows that were added since the state was read, as far as the log explains the growth', () => {
  const monitor = start(100_000, { bytes: 8_400, objectCount: 100 });
  collectTo(400_000);
  expect(monitor.isFull(100_000)).toBe(false);
  collectTo(500_000);
  expect([monitor.isFull(100_000), monitor.isFull(10_000)]).toEqual([true, false]);
});

it.for([
  { what: 'garbage', bytes: 8_400, objectCount: 100, isFull: true },
  { what: 'rows', bytes: 210_000, objectCount: 2_500, isFull: false },
])('tells whether the heap had gained $what when the state was read', ({ isFull, ...state }) => {
  const monitor = start(100_000, { bytes: 8_400, objectCount: 100 });
  heap.usedBytes = 300_000;
  monitor.onStateRead({ ...state, isDone: true }, 50_000);
  collectTo(isFull ? 450_000 : 440_000);
  expect(monitor.isFull(100_000)).toBe(isFull);
});

it('learns from the start of a reading that the state has gained text, not rows', () => {
  const monitor = start(100_000, { bytes: 8_400, objectCount: 100 });
  collectTo(500_000);
  monitor.onStateRead({ bytes: 1_000, objectCount: 0, isDone: false }, 100_000);
  expect(monitor.isFull(100_000)).toBe(true);
  monitor.onStateRead({ bytes: 50_000, objectCount: 100, isDone: false }, 100_000);
  expect(monitor.isFull(100_000)).toBe(false);
});

it('does not count a table twice if a collection finds it in use', () => {
  const monitor = start(500_000, { bytes: 450_000, objectCount: 3_000 });
  const reading = { bytes: 400_000, objectCount: 2_700, isDone: false };
  monitor.onStateRead(reading, 1_000);
  collectTo(500_000 + 4_096 * 28);
  expect(monitor.isFull(1_000)).toBe(false);
  monitor.onStateRead(Object.assign(reading, { bytes: 450_000, objectCount: 3_000, isDone: true }), 1_000);
  collectTo(500_000 + 4_096 * 28);
  expect(monitor.isFull(1_000)).toBe(false);
  collectTo(550_000 + 4_096 * 28);
  expect(monitor.isFull(1_000)).toBe(true);
});

it('includes the table in the figure that it reports', () => {
  const monitor = start(400_000, { bytes: 350_000, objectCount: 2_500 });
  vi.advanceTimersByTime(5_000);
  expect(monitor.stats).toEqual({ liveBytes: 610_000, bytesMax: 1e6, isAlmostFull: true });
});
