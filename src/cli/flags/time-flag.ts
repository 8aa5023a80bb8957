import * as Flags from '@oclif/core/flags';
import { formatLocalTime, formatUtcTime, formatZonedTime } from '../../lib/sys/time-text.ts';
import { getLocalZone } from '../../lib/sys/time-zone.ts';
import { DAY_MS } from '../../lib/time.ts';
import { durationMs } from './duration.ts';
import { usage } from './values.ts';
import { inIsoOrder } from './written-date.ts';

const DATE_AND_TIME =
  /^(\d{4})([-/])(\d\d)\2(\d\d)(?:[T ](\d\d:\d\d)(?::(\d\d)(?:[.,](\d+))?)?(?: ?(Z|UTC|GMT|[+-]\d\d(?::?\d\d)?(?: [A-Z]{3,5})?))?)?$/;
const TIME_OF_DAY = /^\d\d:\d\d/;

/** Seconds since 1970, with a fraction or as milliseconds, microseconds or nanoseconds. */
const UNIX_TIME = /^@?(\d{10})(?:\.(\d+)|(\d{3}|\d{6}|\d{9}))?$/;

/** The name of a time zone other than UTC. CST is one in America, in China and in Cuba. */
const ZONE_NAME = /:\d\d(?:[.,]\d+)? (?!UTC|GMT|AM|PM)([A-Z]{2,5})(?: \d{4})?$/;

const USE_OFFSET = 'Use an offset, such as +01:00, or UTC.';

export const timeFlag = (description: string, { isEnd = false } = {}) =>
  Flags.custom<Date>({
    description,
    helpValue: 'TIME',
    parse: async (text) => parseTime(text, { isEnd }),
  })();

/**
 * A date with or without a time, as people and logs write it, a time of today, or an age. It is local unless it names a
 * time zone. Errors: `usage`; `what` is for the message. An end with seconds includes the whole second, because that is
 * how times are shown.
 */
export function parseTime(text: string, { nowMs = Date.now(), what = 'a time', isEnd = false } = {}): Date {
  // People leave out the zero of 08:00.
  const given = text.trim().replace(/(?<=^|[ T])\d:(?=\d\d)/, '0$&');
  const ageMs = parseAge(given);
  const timeMs =
    ageMs === undefined ? timeMsOf(inIsoOrder(withDate(given, nowMs), nowMs), isEnd) : nowMs - ageMs;
  const time = new Date(timeMs);
  if (!Number.isNaN(time.getTime())) return time;
  const [, zone] = ZONE_NAME.exec(given) ?? [];
  if (zone !== undefined) throw usage(`The time zone ${zone} in "${text}" is ambiguous.`, [USE_OFFSET]);
  throw usage(`Expected ${what}, such as 2026-12-21T14:05:00Z, 14:05 or 15m (ago), not "${text}".`);
}

/**
 * The time that somebody means who reads a log, in milliseconds since 1970. A time of day is one of the day on which the
 * entry there was written. Errors: `usage`.
 */
export function timeNear(text: string, nearMs = Date.now()): number {
  const isOfDay = /^\s*\d{1,2}:\d\d/.test(text);
  return parseTime(text, { what: 'an index or a time', ...(isOfDay ? { nowMs: nearMs } : {}) }).getTime();
}

/** Tells how the times in flags were understood, so that a wrong zone is noticed. Undefined without one, and in UTC. */
export function describeTimeFlags(flags: Readonly<Record<string, unknown>>): string | undefined {
  const clauses = Object.entries(flags).flatMap(([name, value]) =>
    value instanceof Date && getLocalZone().offsetAt(value.getTime()) !== 0
      ? `--${name} is ${formatZonedTime(value.getTime())}`
      : [],
  );
  return clauses.length === 0 ? undefined : `${clauses.join(', and ')}.`;
}

function parseAge(text: string): number | undefined {
  if (text === 'now') return 0;
  // A month has no fixed length, so it names no moment.
  return text.includes('mo') ? undefined : durationMs(text.replace(/^-| ago$/, ''));
}

/** Replaces `today` and `yesterday` by the date, and adds it to a time of day. */
function withDate(text: string, nowMs: number): string {
  const today = formatLocalTime(nowMs).replace(/ .*/, '');
  if (TIME_OF_DAY.test(text)) return `${today} ${text}`;
  const yesterday = formatUtcTime(Date.parse(today) - DAY_MS).replace(/T.*/, '');
  return text.replace(/^today\b/, today).replace(/^yesterday\b/, yesterday);
}

/** NaN if the text is not a time. */
function timeMsOf(text: string, isEnd: boolean): number {
  const wholeSecond = isEnd ? '999' : '0';
  const [, unixSeconds, unixFraction, unixDigits = wholeSecond] = UNIX_TIME.exec(text) ?? [];
  if (unixSeconds !== undefined)
    return Number(unixSeconds) * 1000 + millisecondsIn(unixFraction ?? unixDigits);
  const match = DATE_AND_TIME.exec(text);
  if (match === null) return Number.NaN;
  const [, year, , month, day, clock, second, fraction = second === undefined ? '0' : wholeSecond, zone] =
    match;
  const date = `${year}-${month}-${day}`;
  // JavaScript takes 30 February as 2 March.
  const midnight = new Date(`${date}T00:00Z`);
  if (Number.isNaN(midnight.getTime()) || !formatUtcTime(midnight.getTime()).startsWith(date))
    return Number.NaN;
  const timeMs =
    Date.parse(`${date}T${clock ?? '00:00'}:${second ?? '00'}${isoZone(zone)}`) + millisecondsIn(fraction);
  if (zone !== undefined || Number.isNaN(timeMs)) return timeMs;
  return resolveLocalTime(text, timeMs, { isStartOfDay: clock === undefined });
}

/** The milliseconds in the digits after a decimal point. */
function millisecondsIn(fraction: string): number {
  return Number(fraction.slice(0, 3).padEnd(3, '0'));
}

/** `+01:00` for `+0100`, `+01` and `+0100 CET`. */
function isoZone(zone = 'Z'): string {
  const [, hours, minutes = '00'] = /^([+-]\d\d):?(\d\d)?/.exec(zone) ?? [];
  return hours === undefined ? 'Z' : `${hours}:${minutes}`;
}

/** The time at which local clocks show what UTC clocks show at `wallMs`. Errors: `usage` unless there is exactly one. */
function resolveLocalTime(text: string, wallMs: number, { isStartOfDay }: { isStartOfDay: boolean }): number {
  const { offsetAt, isKnown } = getLocalZone();
  if (!isKnown)
    throw usage(`"${text}" is a local time, but the time zone TZ=${process.env.TZ} is unknown.`, [
      USE_OFFSET,
    ]);
  // These differ only near a change of the clocks.
  const [oldMs, newMs] = [wallMs - offsetAt(wallMs - DAY_MS), wallMs - offsetAt(wallMs + DAY_MS)];
  const [firstMs, secondMs] = [...new Set([oldMs, newMs])].filter((ms) => ms + offsetAt(ms) === wallMs);
  // A day also begins if its midnight is skipped or repeated.
  if (isStartOfDay) return firstMs ?? oldMs;
  if (firstMs !== undefined && secondMs === undefined) return firstMs;
  const problem =
    firstMs === undefined
      ? 'does not exist, because the clocks were set forward'
      : 'is ambiguous, because the clocks were set back';
  throw usage(`"${text}" ${problem} during this hour.`, [
    `Use ${formatUtcTime(oldMs)} or ${formatUtcTime(newMs)}.`,
  ]);
}
