// The global `performance` is a getter, which costs more than reading the clock.
import { performance } from 'node:perf_hooks';
import type { Clock } from './ports.ts';

/** The real clock. Its timers are monotonic, so changes of the wall clock do not affect them. */
export const systemClock: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  },
  soon(callback) {
    setImmediate(callback);
  },
};
