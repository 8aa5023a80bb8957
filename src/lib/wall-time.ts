import { assert } from './assert.ts';
import { setUint64, uint64At } from './bytes.ts';

/** The latest time that a `Date` can hold. */
const TIME_MS_MAX = 8.64e15;

/** A time takes a uint64. */
export const TIME_BYTES = 8;

/** Whether a value is a time in whole milliseconds since 1970. */
export function isWallTime(value: unknown): value is number {
  return Number.isInteger(value) && Number(value) >= 0 && Number(value) <= TIME_MS_MAX;
}

export function setWallTime(bytes: Uint8Array, at: number, timeMs: number): void {
  assert(isWallTime(timeMs), 'Not a time in whole milliseconds since 1970:', timeMs);
  setUint64(bytes, at, timeMs);
}

/** Undefined if there is no time at `at`. */
export function wallTimeAt(bytes: Uint8Array, at: number): number | undefined {
  const timeMs = uint64At(bytes, at);
  return bytes.length >= at + TIME_BYTES && timeMs <= TIME_MS_MAX ? timeMs : undefined;
}
