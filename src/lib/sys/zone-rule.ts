import { DAY_MS, HOUR_MS } from '../time.ts';

/** Returns how far local time is ahead of UTC at a Unix time. Both values are in milliseconds. */
export type OffsetAt = (timeMs: number) => number;

const ZONE_NAME_PATTERN = '(?:[A-Za-z]{3,}|<[A-Za-z0-9+-]{3,}>)';
const HOURS_PATTERN = String.raw`\d{1,3}(?::[0-5]?\d){0,2}`;
const OFFSET_PATTERN = String.raw`([+-]?(?:2[0-4]|[01]?\d)(?::[0-5]?\d){0,2})`;
const TRANSITION_PATTERN = String.raw`,(J?\d{1,3}|M(?:1[0-2]|0?[1-9])\.[1-5]\.[0-6])(?:/([+-]?${HOURS_PATTERN}))?`;
const POSIX_RULE = new RegExp(
  `^${ZONE_NAME_PATTERN}${OFFSET_PATTERN}(?:${ZONE_NAME_PATTERN}${OFFSET_PATTERN}?${TRANSITION_PATTERN}${TRANSITION_PATTERN})?$`,
);

/**
 * Parses a POSIX time zone rule, such as `EST5EDT,M3.2.0,M11.1.0`. Returns undefined if it is invalid, or has
 * daylight saving time without dates.
 */
export function parseZoneRule(text: string): OffsetAt | undefined {
  const [, standard, dstOffset, startDay, startTime = '2', endDay, endTime = '2'] =
    POSIX_RULE.exec(text) ?? [];
  if (standard === undefined) return undefined;
  // POSIX offsets are positive west of Greenwich, so negate them.
  const standardMs = 0 - parseHours(standard);
  if (startDay === undefined || endDay === undefined) return () => standardMs;
  const dstMs = dstOffset === undefined ? standardMs + HOUR_MS : 0 - parseHours(dstOffset);
  return (timeMs) => {
    const year = new Date(timeMs).getUTCFullYear();
    const startMs = resolveRuleDay(startDay, year) + parseHours(startTime) - standardMs;
    const endMs = resolveRuleDay(endDay, year) + parseHours(endTime) - dstMs;
    const [hasStarted, hasEnded] = [timeMs >= startMs, timeMs >= endMs];
    // In the southern hemisphere, daylight saving time spans the new year.
    const isDst = startMs > endMs ? hasStarted || !hasEnded : hasStarted && !hasEnded;
    return isDst ? dstMs : standardMs;
  };
}

/** Parses a time such as `-3:30` into milliseconds. */
function parseHours(text: string): number {
  const [hours = 0, minutes = 0, seconds = 0] = text.split(':').map((part) => Math.abs(Number(part)));
  return (text.startsWith('-') ? -1_000 : 1_000) * (3_600 * hours + 60 * minutes + seconds);
}

/**
 * Returns midnight UTC of a day in a POSIX rule: `M3.5.0` is the last Sunday of March, `J60` is always 1 March, and a
 * bare number is the zero-based day of the year.
 */
function resolveRuleDay(day: string, year: number): number {
  const [number = 0, week = 0, weekday = 0] = day.replace(/^[JM]/, '').split('.').map(Number);
  if (day.startsWith('J')) return number < 60 ? Date.UTC(year, 0, number) : Date.UTC(year, 2, number - 59);
  if (!day.startsWith('M')) return Date.UTC(year, 0, number + 1);
  const firstMs = Date.UTC(year, number - 1);
  const dayMs = firstMs + DAY_MS * (((weekday - new Date(firstMs).getUTCDay() + 7) % 7) + 7 * (week - 1));
  return dayMs < Date.UTC(year, number) ? dayMs : dayMs - 7 * DAY_MS;
}
