// Parses the times that users type or paste from other logs, for flags such as `--since` and `--at`.

import * as Flags from '@oclif/core/flags';
import { createUsageError } from '../../lib/errors.ts';
import { formatLocalTime, formatUtcTime, formatZonedTime } from '../../lib/sys/format-time.ts';
import { getLocalZone } from '../../lib/sys/time-zone.ts';
import { DAY_MS } from '../../lib/time.ts';
import { parseDurationMs } from './duration.ts';

const ISO_DATE_PATTERN =
  /^(\d{4})([-/])(\d\d)\2(\d\d)(?:[T ](\d\d:\d\d)(?::(\d\d)(?:[.,](\d+))?)?(?: ?(Z|UTC|GMT|[+-]\d\d(?::?\d\d)?(?: [A-Z]{3,5})?))?)?$/;

/** Matches a Unix time in seconds (with an optional fraction), milliseconds, microseconds or nanoseconds. */
const UNIX_TIME_PATTERN = /^@?(\d{10})(?:\.(\d+)|(\d{3}|\d{6}|\d{9}))?$/;

/** Matches a time zone abbreviation other than UTC. These are ambiguous: CST exists in America, China and Cuba. */
const ZONE_NAME_PATTERN = /:\d\d(?:[.,]\d+)? (?!UTC|GMT|AM|PM)([A-Z]{2,5})(?: \d{4})?$/;

const OFFSET_SUGGESTION = 'Use an offset, such as +01:00, or UTC.';

/** Creates a flag that takes a time. Set `isEnd` if the time is the inclusive end of a range (see `parseTime`). */
export const createTimeFlag = (description: string, { isEnd = false } = {}) =>
  Flags.custom<Date>({ description, helpValue: 'TIME', parse: async (text) => parseTime(text, { isEnd }) })();

const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];

/** Matches `21/Dec/2026:08:00:12 +0000` (web server logs) and `Mon, 21 Dec 2026 08:00:12 GMT` (mail and HTTP). */
const DAY_FIRST_PATTERN = /^\[?(?:[A-Z][a-z]{2}, )?(\d{1,2})([ /-])([A-Z][a-z]{2})\2(\d{4})(?:[ :]([^\]]+))?\]?$/;

/** Matches `Dec 21 08:00:12` (syslog) and `Mon Dec 21 08:00:12 UTC 2026` (the output of `date`). */
const MONTH_FIRST_PATTERN =
  /^(?:[A-Z][a-z]{2} )?([A-Z][a-z]{2}) {1,2}(\d{1,2})(?: (\d[\d:.,]+))?(?: ([A-Z]{3,5}|[+-]\d{4}))?(?: (\d{4}))?$/;

/** Matches dates such as `10/11/2026` and `21.12.2026`, in which the order of day and month depends on the country. */
const AMBIGUOUS_DATE_PATTERN = /^(\d{1,2})([./-])(\d{1,2})\2(\d{4})\b/;

/**
 * Parses a date with an optional time, a time of today, or an age such as `15m`. The time is local unless the text
 * names a zone. `isEnd` marks the inclusive end of a range: `14:05:07` then means 14:05:07.999, because times are
 * displayed in whole seconds. Throws `usage`, with the message "Expected <what>".
 */
export function parseTime(text: string, { nowMs = Date.now(), what = 'a time', isEnd = false } = {}): Date {
  // Accept 8:00 for 08:00.
  const normalized = text.trim().replace(/(?<=^|[ T])\d:(?=\d\d)/, '0$&');
  const ageMs = parseAgeMs(normalized);
  const timeMs =
    ageMs === undefined
      ? parseTimestampMs(normalizeMonthNameDate(expandRelativeDate(normalized, nowMs), nowMs), isEnd)
      : nowMs - ageMs;
  const time = new Date(timeMs);
  if (!Number.isNaN(time.getTime())) return time;
  const [, zone] = ZONE_NAME_PATTERN.exec(normalized) ?? [];
  if (zone !== undefined)
    throw createUsageError(`The time zone ${zone} in "${text}" is ambiguous.`, [OFFSET_SUGGESTION]);
  throw createUsageError(`Expected ${what}, such as 2026-12-21T14:05 or 15m (ago), not "${text}".`);
}

export function isTimeOfDay(text: string): boolean {
  return /^\s*\d{1,2}:\d\d/.test(text);
}

/** Shows each time flag with its zone, so that the user notices a wrong zone. Undefined if the local zone is UTC. */
export function describeTimeFlags(flags: Readonly<Record<string, unknown>>): string | undefined {
  const clauses = Object.entries(flags).flatMap(([name, value]) =>
    value instanceof Date && getLocalZone().getOffsetMs(value.getTime()) !== 0
      ? `--${name} is ${formatZonedTime(value.getTime())}`
      : [],
  );
  return clauses.length === 0 ? undefined : `${clauses.join(', and ')}.`;
}

function parseAgeMs(text: string): number | undefined {
  if (text === 'now') return 0;
  // A month has no fixed length, so reject an age in months, such as `6mo`.
  return text.includes('mo') ? undefined : parseDurationMs(text.replace(/^-| ago$/, ''));
}

/** Replaces `today` and `yesterday` with the date, and prefixes a bare time of day with today's date. */
function expandRelativeDate(text: string, nowMs: number): string {
  const today = formatLocalTime(nowMs).replace(/ .*/, '');
  if (isTimeOfDay(text)) return `${today} ${text}`;
  const yesterday = formatUtcTime(Date.parse(today) - DAY_MS).replace(/T.*/, '');
  return text.replace(/^today\b/, today).replace(/^yesterday\b/, yesterday);
}

/** Parses a Unix time, or a date in ISO order, to Unix milliseconds. Returns NaN if the text is neither. */
function parseTimestampMs(text: string, isEnd: boolean): number {
  const defaultFraction = isEnd ? '999' : '0';
  const [, unixSeconds, unixFraction, subsecondDigits = defaultFraction] = UNIX_TIME_PATTERN.exec(text) ?? [];
  if (unixSeconds !== undefined) return Number(unixSeconds) * 1000 + parseFractionMs(unixFraction ?? subsecondDigits);
  const match = ISO_DATE_PATTERN.exec(text);
  if (match === null) return Number.NaN;
  const [, year, , month, day, hourAndMinute, second, fraction = second === undefined ? '0' : defaultFraction, zone] =
    match;
  const date = `${year}-${month}-${day}`;
  // Reject dates that do not exist: JavaScript reads 30 February as 2 March.
  const midnight = new Date(`${date}T00:00Z`);
  if (Number.isNaN(midnight.getTime()) || !formatUtcTime(midnight.getTime()).startsWith(date)) return Number.NaN;
  const timeMs =
    Date.parse(`${date}T${hourAndMinute ?? '00:00'}:${second ?? '00'}${toIsoOffset(zone)}`) + parseFractionMs(fraction);
  if (zone !== undefined || Number.isNaN(timeMs)) return timeMs;
  return resolveLocalTime(text, timeMs, { isStartOfDay: hourAndMinute === undefined });
}

function parseFractionMs(decimalDigits: string): number {
  return Number(decimalDigits.slice(0, 3).padEnd(3, '0'));
}

/** Normalizes `+0100`, `+01` and `+0100 CET` to `+01:00`. */
function toIsoOffset(zone = 'Z'): string {
  const [, hours, minutes = '00'] = /^([+-]\d\d):?(\d\d)?/.exec(zone) ?? [];
  return hours === undefined ? 'Z' : `${hours}:${minutes}`;
}

/**
 * Converts a local time, given in `wallMs` as if it were UTC, to Unix milliseconds. Throws `usage` if a daylight
 * saving change skips or repeats that time.
 */
function resolveLocalTime(text: string, wallMs: number, { isStartOfDay }: { isStartOfDay: boolean }): number {
  const { getOffsetMs, isExact: isZoneKnown } = getLocalZone();
  if (!isZoneKnown)
    throw createUsageError(`"${text}" is a local time, but the time zone TZ=${process.env.TZ} is unknown.`, [
      OFFSET_SUGGESTION,
    ]);
  // Try the UTC offsets of the day before and the day after. They differ only near a daylight saving change.
  const [withOldOffsetMs, withNewOffsetMs] = [
    wallMs - getOffsetMs(wallMs - DAY_MS),
    wallMs - getOffsetMs(wallMs + DAY_MS),
  ];
  const [firstMatchMs, secondMatchMs] = [...new Set([withOldOffsetMs, withNewOffsetMs])].filter(
    (ms) => ms + getOffsetMs(ms) === wallMs,
  );
  // A day has a start even if its midnight is skipped or repeated.
  if (isStartOfDay) return firstMatchMs ?? withOldOffsetMs;
  if (firstMatchMs !== undefined && secondMatchMs === undefined) return firstMatchMs;
  const problem =
    firstMatchMs === undefined
      ? 'does not exist, because the clocks were set forward'
      : 'is ambiguous, because the clocks were set back';
  throw createUsageError(`"${text}" ${problem} during this hour.`, [
    `Use ${formatUtcTime(withOldOffsetMs)} or ${formatUtcTime(withNewOffsetMs)}.`,
  ]);
}

/** Rewrites a date with a month name as `2026-12-21 08:00:12 +0000`. Throws `usage` for one like `10/11/2026`. */
function normalizeMonthNameDate(text: string, nowMs: number): string {
  rejectAmbiguousDate(text);
  const [, day = '', , month = '', year = '', timeAndZone = ''] = DAY_FIRST_PATTERN.exec(text) ?? [];
  if (year !== '') return `${formatIsoDate(year, month, day)} ${timeAndZone}`.trim();
  const [, monthName, dayOfMonth = '', time = '', zone = '', explicitYear] = MONTH_FIRST_PATTERN.exec(text) ?? [];
  if (monthName === undefined) return text;
  return `${formatIsoDate(explicitYear ?? inferYear(monthName, dayOfMonth, nowMs), monthName, dayOfMonth)} ${time} ${zone}`.trim();
}

/** Formats a date as `YYYY-MM-DD`. An unknown month name becomes 00, which makes the date invalid. */
function formatIsoDate(year: string, month: string, day: string): string {
  return `${year}-${String(MONTHS.indexOf(month) + 1).padStart(2, '0')}-${day.padStart(2, '0')}`;
}

/** Infers the year that syslog omits. Logs describe the past, so a date after tomorrow belongs to last year. */
function inferYear(month: string, day: string, nowMs: number): string {
  const today = formatLocalTime(nowMs).replace(/ .*/, '');
  const year = today.slice(0, 4);
  const isAfterTomorrow = Date.parse(formatIsoDate(year, month, day)) > Date.parse(today) + DAY_MS;
  return String(Number(year) - Number(isAfterTomorrow));
}

function rejectAmbiguousDate(text: string): void {
  const [, first = '', , second = '', year] = AMBIGUOUS_DATE_PATTERN.exec(text) ?? [];
  if (year === undefined) return;
  const dates = [
    [first, second],
    [second, first],
  ]
    .filter(([month]) => Number(month) >= 1 && Number(month) <= 12)
    .map((parts) => [year, ...parts.map((part) => part.padStart(2, '0'))].join('-'));
  if (dates.length === 0) return;
  throw createUsageError(`"${text}" is ambiguous: the month could be the first or the second number.`, [
    `Use ${[...new Set(dates)].join(' or ')}.`,
  ]);
}
