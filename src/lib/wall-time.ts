import { assert } from './assert.ts';
import { getUint64, setUint64 } from './bytes.ts';

/** The latest time that a `Date` can represent. */
const TIME_MS_MAX = 8.64e15;

/** Size of an encoded timestamp, a uint64. */
export const TIME_BYTES = 8;

/** Whether `value` is a valid Unix time in whole milliseconds. */
export function isWallTime(value: unknown): value is number {
  return Number.isInteger(value) && Number(value) >= 0 && Number(value) <= TIME_MS_MAX;
}

export function setWallTime(bytes: Uint8Array, at: number, timeMs: number): void {
  assert(isWallTime(timeMs), 'Not a time in whole milliseconds since 1970:', timeMs);
  setUint64(bytes, at, timeMs);
}

/** Reads the timestamp at offset `at`. Returns undefined if it is truncated or out of range. */
export function getWallTime(bytes: Uint8Array, at: number): number | undefined {
  const timeMs = getUint64(bytes, at);
  return bytes.length >= at + TIME_BYTES && timeMs <= TIME_MS_MAX ? timeMs : undefined;
}
