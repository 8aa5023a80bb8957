import { DAY_MS, HOUR_MS } from '../time.ts';

/** How far local time is ahead of UTC at a time since 1970. Both are in milliseconds. */
export type OffsetAt = (timeMs: number) => number;

const NAME = '(?:[A-Za-z]{3,}|<[A-Za-z0-9+-]{3,}>)';
const HOURS = String.raw`\d{1,3}(?::[0-5]?\d){0,2}`;
const OFFSET = String.raw`([+-]?(?:2[0-4]|[01]?\d)(?::[0-5]?\d){0,2})`;
const CHANGE = String.raw`,(J?\d{1,3}|M(?:1[0-2]|0?[1-9])\.[1-5]\.[0-6])(?:/([+-]?${HOURS}))?`;
const RULE = new RegExp(`^${NAME}${OFFSET}(?:${NAME}${OFFSET}?${CHANGE}${CHANGE})?$`);

/**
 * Parses a POSIX time zone, such as `EST5EDT,M3.2.0,M11.1.0`. Undefined if it is invalid, or has summer time without its
 * dates.
 */
export function parseZoneRule(text: string): OffsetAt | undefined {
  const [, standard, summer, startDay, startTime = '2', endDay, endTime = '2'] = RULE.exec(text) ?? [];
  if (standard === undefined) return undefined;
  // POSIX counts westward.
  const standardMs = 0 - parseHours(standard);
  if (startDay === undefined || endDay === undefined) return () => standardMs;
  const summerMs = summer === undefined ? standardMs + HOUR_MS : 0 - parseHours(summer);
  return (timeMs) => {
    const year = new Date(timeMs).getUTCFullYear();
    const startMs = findDay(startDay, year) + parseHours(startTime) - standardMs;
    const endMs = findDay(endDay, year) + parseHours(endTime) - summerMs;
    const [hasStarted, hasEnded] = [timeMs >= startMs, timeMs >= endMs];
    // South of the equator, summer time spans the new year.
    const isSummer = startMs > endMs ? hasStarted || !hasEnded : hasStarted && !hasEnded;
    return isSummer ? summerMs : standardMs;
  };
}

/** `-3:30` in milliseconds. */
function parseHours(text: string): number {
  const [hours = 0, minutes = 0, seconds = 0] = text.split(':').map((part) => Math.abs(Number(part)));
  return (text.startsWith('-') ? -1_000 : 1_000) * (3_600 * hours + 60 * minutes + seconds);
}

/** Midnight UTC of a day: `M3.5.0` is the last Sunday of March, `J60` is always 1 March, and a bare number counts from 0. */
function findDay(day: string, year: number): number {
  const [number = 0, week = 0, weekday = 0] = day.replace(/^[JM]/, '').split('.').map(Number);
  if (day.startsWith('J')) return number < 60 ? Date.UTC(year, 0, number) : Date.UTC(year, 2, number - 59);
  if (!day.startsWith('M')) return Date.UTC(year, 0, number + 1);
  const firstMs = Date.UTC(year, number - 1);
  const dayMs = firstMs + DAY_MS * (((weekday - new Date(firstMs).getUTCDay() + 7) % 7) + 7 * (week - 1));
  return dayMs < Date.UTC(year, number) ? dayMs : dayMs - 7 * DAY_MS;
}
