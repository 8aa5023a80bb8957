import { onAbort } from './abort.ts';
import { assert } from './assert.ts';
import { getUint64, setUint64 } from './bytes.ts';

export const SECOND_MS = 1_000;
export const MINUTE_MS = 60_000;
export const HOUR_MS = 3_600_000;
export const DAY_MS = 86_400_000;

/** The timers of a real or simulated clock. */
interface Timers {
  /** Calls `callback` after at least `delayMs`. The returned function cancels it. */
  after(delayMs: number, callback: () => void): () => void;
}

/** The latest time that a `Date` can represent. */
const TIME_MS_MAX = 8.64e15;

/** Size of an encoded timestamp, a uint64. */
export const TIMESTAMP_BYTES = 8;

/** Waits for `ms` on an injected clock, or until `signal` aborts. Never rejects. For real time, see `sys/sleep.ts`. */
export function sleepOnClock(clock: Timers, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const wake = (): void => {
      cancelTimer();
      unsubscribe();
      resolve();
    };
    const cancelTimer = clock.after(signal?.aborted === true ? 0 : ms, wake);
    const unsubscribe = onAbort(signal, wake);
  });
}

/** Whether `value` is a valid Unix time in whole milliseconds. */
export function isWallTime(value: unknown): value is number {
  return Number.isInteger(value) && Number(value) >= 0 && Number(value) <= TIME_MS_MAX;
}

/** Writes a Unix time in milliseconds as a little-endian uint64. */
export function setWallTime(bytes: Uint8Array, offset: number, timeMs: number): void {
  assert(isWallTime(timeMs), 'Not a time in whole milliseconds since 1970:', timeMs);
  setUint64(bytes, offset, timeMs);
}

/** Reads a Unix time in milliseconds. Returns undefined if it is truncated or out of range. */
export function getWallTime(bytes: Uint8Array, offset: number): number | undefined {
  const timeMs = getUint64(bytes, offset);
  return bytes.length >= offset + TIMESTAMP_BYTES && timeMs <= TIME_MS_MAX ? timeMs : undefined;
}
