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

const DAY_MS = 86_400_000;

/** From 1 March of the year 0 to 1970. */
const DAYS_BEFORE_1970 = 719_468;

/** A time in ISO 8601, without a `Date`. Days are counted from March on, so that the leap day is the last one of its year. */
export function isoTime(timeMs: number): string {
  const days = Math.floor(timeMs / DAY_MS) + DAYS_BEFORE_1970;
  // The calendar repeats every 400 years.
  const day = days % 146_097;
  const year = Math.floor(
    (day - Math.floor(day / 1_460) + Math.floor(day / 36_524) - Math.floor(day / 146_096)) / 365,
  );
  const dayOfYear = day - (365 * year + Math.floor(year / 4) - Math.floor(year / 100));
  const month = Math.floor((5 * dayOfYear + 2) / 153);
  const dayOfMonth = dayOfYear - Math.floor((153 * month + 2) / 5) + 1;
  const shownYear = 400 * Math.floor(days / 146_097) + year + (month < 10 ? 0 : 1);
  const digits = (value: number, count = 2) => String(value).padStart(count, '0');
  const date = [digits(shownYear, 4), digits(month < 10 ? month + 3 : month - 9), digits(dayOfMonth)];
  const seconds = Math.floor((timeMs % DAY_MS) / 1_000);
  const clock = [seconds / 3_600, (seconds / 60) % 60, seconds % 60].map((part) => digits(Math.floor(part)));
  return `${date.join('-')}T${clock.join(':')}.${digits(timeMs % 1_000, 3)}Z`;
}
