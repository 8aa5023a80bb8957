import { DAY_MS } from '../time.ts';
import { getLocalZone } from './time-zone.ts';

/** Formats a time for machine-readable output: `2026-12-21T14:05:00.000Z`. */
export function formatUtcTime(timeMs: number): string {
  return new Date(timeMs).toISOString();
}

/** Formats a time in the local time zone: `2026-12-21 14:05:00`. */
export function formatLocalTime(timeMs: number): string {
  const date = shiftToLocalTime(timeMs);
  const dateParts = [date.getUTCFullYear(), padTwoDigits(date.getUTCMonth() + 1), padTwoDigits(date.getUTCDate())];
  return `${dateParts.join('-')} ${formatUtcTimeOfDay(date)}`;
}

/** Formats the local time of day: `14:05:00`. */
export function formatLocalClock(timeMs: number): string {
  return formatUtcTimeOfDay(shiftToLocalTime(timeMs));
}

/** Formats the local time of day, `14:03:12`, or `2026-05-09 14:03` if `timeMs` is a day or more before `nowMs`. */
export function formatRecentTime(timeMs: number, nowMs: number): string {
  return nowMs - timeMs < DAY_MS ? formatLocalClock(timeMs) : formatLocalTime(timeMs).slice(0, -':00'.length);
}

/** Formats a local time as the `--at` flag accepts it: `2026-12-21 14:05:00 +01:00` or `2026-12-21 13:05:00 UTC`. */
export function formatZonedTime(timeMs: number): string {
  const offsetMs = getLocalZone().getOffsetMs(timeMs);
  const offsetText = `${offsetMs < 0 ? '-' : '+'}${formatUtcTimeOfDay(new Date(Math.abs(offsetMs))).replace(/:00$/, '')}`;
  return `${formatLocalTime(timeMs)} ${offsetMs === 0 ? 'UTC' : offsetText}`;
}

/** Returns a date whose UTC fields show the local time. */
function shiftToLocalTime(timeMs: number): Date {
  return new Date(timeMs + getLocalZone().getOffsetMs(timeMs));
}

function formatUtcTimeOfDay(date: Date): string {
  return [date.getUTCHours(), date.getUTCMinutes(), date.getUTCSeconds()].map(padTwoDigits).join(':');
}

function padTwoDigits(value: number): string {
  return String(value).padStart(2, '0');
}
