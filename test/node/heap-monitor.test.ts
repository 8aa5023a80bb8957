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

function start(usedBytes: number, state: { bytes: number; objectCount: number }) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const monitor = new HeapMonitor(heap);
  monitor.watchUntil(new Promise(() => {}), { info() {}, warn() {} });
  collectTo(usedBytes);
  monitor.onStateRead({ ...state, isDone: true });
  return monitor;
}

it.for([
  { what: 'text, below 80%', usedBytes: 799_000, bytes: 700_000, objectCount: 1, verdict: 'free' },
  { what: 'text, at 80%', usedBytes: 800_000, bytes: 700_000, objectCount: 1, verdict: 'full' },
  { what: 'rows whose table fits', usedBytes: 531_000, bytes: 450_000, objectCount: 3_200, verdict: 'free' },
  { what: 'rows whose table does not fit', usedBytes: 532_000, bytes: 450_000, objectCount: 3_200, verdict: 'full' },
  { what: 'a small state in a large program', usedBytes: 900_000, bytes: 49_000, objectCount: 1, verdict: 'free' },
])('with $what, the heap is $verdict', ({ usedBytes, verdict, ...state }) => {
  expect(start(usedBytes, state).judge(0)).toBe(verdict);
});

it('asks once for a reading if growth could be rows that do not fit, and lets that decide', () => {
  const monitor = start(200_000, { bytes: 100_000, objectCount: 1 });
  collectTo(340_000);
  expect(monitor.judge(0)).toBe('free');
  collectTo(500_000);
  expect([monitor.judge(0), monitor.judge(0)]).toEqual(['unknown', 'free']);
  monitor.onStateRead({ bytes: 400_000, objectCount: 4_000, isDone: true });
  expect(monitor.judge(0)).toBe('full');
});

it('expects input to add as much as before, until a reading shows that it no longer does', () => {
  const monitor = start(200_000, { bytes: 100_000, objectCount: 0 });
  const state = { bytes: 116_000, objectCount: 1_000, isDone: true };
  monitor.judge(10_000);
  monitor.onStateRead(state);
  expect([17_000, 300, 1].map((bytes) => monitor.judge(bytes))).toEqual(['free', 'unknown', 'free']);
  monitor.onStateRead(state);
  expect(monitor.judge(1e9)).toBe('free');
});

it('takes a little growth near the limit for noise', () => {
  const monitor = start(780_000, { bytes: 700_000, objectCount: 1 });
  collectTo(799_000);
  expect(monitor.judge(0)).toBe('free');
});

it('does not ask for a reading of a state that it has just loaded', () => {
  const monitor = start(0, { bytes: 400_000, objectCount: 1 });
  collectTo(450_000);
  expect(monitor.judge(0)).toBe('free');
});

it('does not count a table twice if a collection finds it in use', () => {
  const monitor = start(540_000, { bytes: 450_000, objectCount: 3_000 });
  const reading = { bytes: 400_000, objectCount: 2_700, isDone: false };
  monitor.onStateRead(reading);
  collectTo(540_000 + 4_096 * 28);
  expect(monitor.judge(0)).toBe('free');
  monitor.onStateRead(Object.assign(reading, { bytes: 450_000, objectCount: 3_000, isDone: true }));
  collectTo(540_000 + 4_096 * 28);
  expect(monitor.judge(0)).toBe('free');
  collectTo(550_000 + 4_096 * 28);
  expect(monitor.judge(0)).toBe('full');
});

it('includes the table in the figure that it reports', () => {
  const monitor = start(430_000, { bytes: 350_000, objectCount: 2_500 });
  vi.advanceTimersByTime(5_000);
  expect(monitor.stats).toEqual({ liveBytes: 640_000, bytesMax: 1e6, isAlmostFull: true });
});
