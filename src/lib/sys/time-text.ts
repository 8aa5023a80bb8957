import { DAY_MS } from '../time.ts';
import { localZone } from './time-zone.ts';

/** A time for programs: `2026-12-21T14:05:00.000Z`. */
export function utcTime(timeMs: number): string {
  return new Date(timeMs).toISOString();
}

/** A time for people, in their time zone: `2026-12-21 14:05:00`. */
export function localTime(timeMs: number): string {
  const date = toWallClock(timeMs);
  const day = [date.getUTCFullYear(), twoDigits(date.getUTCMonth() + 1), twoDigits(date.getUTCDate())];
  return `${day.join('-')} ${formatClock(date)}`;
}

/** The local time of day: `14:05:00`. */
export function localClock(timeMs: number): string {
  return formatClock(toWallClock(timeMs));
}

/** Formats the local time of day, `14:03:12`, or `2026-05-09 14:03` if `atMs` is a day or more before `nowMs`. */
export function formatRecentTime(atMs: number, nowMs: number): string {
  return nowMs - atMs < DAY_MS ? localClock(atMs) : localTime(atMs).slice(0, -':00'.length);
}

/** A local time with its zone, in a form that `--at` accepts: `2026-12-21 14:05:00 +01:00` or `2026-12-21 13:05:00 UTC`. */
export function formatZonedTime(timeMs: number): string {
  const offsetMs = localZone().offsetAt(timeMs);
  const offset = `${offsetMs < 0 ? '-' : '+'}${formatClock(new Date(Math.abs(offsetMs))).replace(/:00$/, '')}`;
  return `${localTime(timeMs)} ${offsetMs === 0 ? 'UTC' : offset}`;
}

/** A date whose UTC fields show the local time. */
function toWallClock(timeMs: number): Date {
  return new Date(timeMs + localZone().offsetAt(timeMs));
}

function formatClock(date: Date): string {
  return [date.getUTCHours(), date.getUTCMinutes(), date.getUTCSeconds()].map(twoDigits).join(':');
}

function twoDigits(value: number): string {
  return String(value).padStart(2, '0');
}
