import { DAY_MS, MINUTE_MS } from '../time.ts';
import { getLocalZone } from './time-zone.ts';

/** Neighbouring log entries often share their minute, and formatting a date takes longer than decoding an entry. */
let lastMinute = { startMs: Number.NaN, text: '' };

/** Formats a time for machine-readable output: `2026-12-21T14:05:00.000Z`. */
export function formatUtcTime(timeMs: number): string {
  const wholeMs = new Date(timeMs).getTime();
  const startMs = Math.floor(wholeMs / MINUTE_MS) * MINUTE_MS;
  if (startMs !== lastMinute.startMs)
    lastMinute = { startMs, text: new Date(startMs).toISOString().slice(0, -'00.000Z'.length) };
  const digits = String(wholeMs - startMs).padStart(5, '0');
  return `${lastMinute.text}${digits.slice(0, 2)}.${digits.slice(2)}Z`;
}

/** Formats a time in the local time zone: `2026-12-21 14:05:00`. */
export function formatLocalTime(timeMs: number): string {
  const date = shiftToLocalTime(timeMs);
  const day = `${date.getUTCFullYear()}-${padTwoDigits(date.getUTCMonth() + 1)}-${padTwoDigits(date.getUTCDate())}`;
  return `${day} ${formatUtcTimeOfDay(date)}`;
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
  return `${padTwoDigits(date.getUTCHours())}:${padTwoDigits(date.getUTCMinutes())}:${padTwoDigits(date.getUTCSeconds())}`;
}

function padTwoDigits(value: number): string {
  return String(value).padStart(2, '0');
}
