/**
 * The local time zone as the C library, and therefore `date`, sees it. Node interprets TZ differently: it ignores
 * daylight saving time if TZ names a file, treats a POSIX rule as UTC, and uses its own copy of the zone database.
 */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { DAY_MS, HOUR_MS } from '../time.ts';

export interface TimeZone {
  readonly offsetAt: OffsetAt;
  /** False if the offsets are a guess: good enough to print a time, but not to interpret one that the user gives. */
  readonly isExact: boolean;
}

const SYSTEM_ZONE_FILE = '/etc/localtime';
const ZONE_DIRECTORY = '/usr/share/zoneinfo';

/** Values of TZ that mean UTC even if no such zone file exists. */
const UTC_NAME = /^(|(Etc\/)?(UTC|GMT)|\/etc\/localtime)$/;

/** The US daylight saving dates, which most C libraries assume if a rule has none. */
const DEFAULT_DST_DATES = 'M3.2.0,M11.1.0';

const TZIF_HEADER_BYTES = 44;
/** The size of a "local time type" record in a TZif zone file. Its first four bytes are the UTC offset in seconds. */
const TIME_TYPE_BYTES = 6;

let cached: { readonly name: string; readonly zone: TimeZone } | undefined;

/** Returns how far local time is ahead of UTC at a Unix time. Both values are in milliseconds. */
export type OffsetAt = (timeMs: number) => number;

const ZONE_NAME_PATTERN = '(?:[A-Za-z]{3,}|<[A-Za-z0-9+-]{3,}>)';
const HOURS_PATTERN = String.raw`\d{1,3}(?::[0-5]?\d){0,2}`;
const OFFSET_PATTERN = String.raw`([+-]?(?:2[0-4]|[01]?\d)(?::[0-5]?\d){0,2})`;
const TRANSITION_PATTERN = String.raw`,(J?\d{1,3}|M(?:1[0-2]|0?[1-9])\.[1-5]\.[0-6])(?:/([+-]?${HOURS_PATTERN}))?`;
const POSIX_RULE = new RegExp(
  `^${ZONE_NAME_PATTERN}${OFFSET_PATTERN}(?:${ZONE_NAME_PATTERN}${OFFSET_PATTERN}?${TRANSITION_PATTERN}${TRANSITION_PATTERN})?$`,
);

export function getLocalZone(): TimeZone {
  const name = process.env.TZ ?? SYSTEM_ZONE_FILE;
  if (cached?.name !== name) cached = { name, zone: findZone(name.replace(/^:/, '')) };
  return cached.zone;
}

function findZone(name: string): TimeZone {
  const zone = readZoneFile(resolve(process.env.TZDIR || ZONE_DIRECTORY, name));
  if (zone !== undefined) return zone;
  const offsetAt = parseZoneRule(name);
  if (offsetAt !== undefined) return { offsetAt, isExact: true };
  return {
    offsetAt: parseZoneRule(`${name},${DEFAULT_DST_DATES}`) ?? (() => 0),
    isExact: UTC_NAME.test(name),
  };
}

function readZoneFile(path: string): TimeZone | undefined {
  try {
    return decodeZoneFile(readFileSync(path));
  } catch {
    // Like the C library, fall back to parsing TZ as a rule if the file is missing, unreadable or truncated.
    return undefined;
  }
}

/**
 * Decodes a TZif file of version 2 or later (RFC 8536): a block with 32-bit times, a block with 64-bit times, and a
 * rule for later years.
 */
function decodeZoneFile(file: Buffer): TimeZone | undefined {
  if (!/^TZif[2-9]/.test(file.toString('latin1', 0, 5))) return undefined;
  const block = file.subarray(decodeHeader(file, 4).blockBytes);
  const { changeCount, leapCount, blockBytes } = decodeHeader(block, 8);
  // Each transition takes 9 bytes: all 8-byte times come first, then a 1-byte type index for each.
  const typesStart = TZIF_HEADER_BYTES + 9 * changeCount;
  const readTypeOffset = (type: number) => 1_000 * block.readInt32BE(typesStart + TIME_TYPE_BYTES * type);
  const transitions = Array.from({ length: changeCount }, (_, i) => ({
    timeMs: 1_000 * Number(block.readBigInt64BE(TZIF_HEADER_BYTES + 8 * i)),
    offsetMs: readTypeOffset(block.readUInt8(typesStart - changeCount + i)),
  }));
  const firstOffsetMs = readTypeOffset(0);
  const ruleOffsetAt = parseZoneRule(block.toString('latin1', blockBytes).trim());
  const ruleFromMs = transitions.at(-1)?.timeMs ?? Number.POSITIVE_INFINITY;
  return {
    offsetAt: (timeMs) =>
      ruleOffsetAt !== undefined && timeMs >= ruleFromMs
        ? ruleOffsetAt(timeMs)
        : (transitions.findLast((change) => change.timeMs <= timeMs)?.offsetMs ?? firstOffsetMs),
    // In a zone that counts leap seconds, `date` is about half a minute behind these offsets.
    isExact: leapCount === 0,
  };
}

/**
 * Decodes a TZif header, which ends with six 32-bit counts. `changeCount` is the number of transitions between UTC
 * offsets. `timeBytes` is the size of a time in the block.
 */
function decodeHeader(block: Buffer, timeBytes: number) {
  const readCount = (position: number) => block.readUInt32BE(20 + 4 * position);
  const [leapCount, changeCount] = [readCount(2), readCount(3)];
  const tableBytes =
    leapCount * (timeBytes + 4) + changeCount * (timeBytes + 1) + readCount(4) * TIME_TYPE_BYTES;
  // Counts 0, 1 and 5 are byte lengths: of two arrays of indicators, and of the zone abbreviations.
  return {
    leapCount,
    changeCount,
    blockBytes: TZIF_HEADER_BYTES + tableBytes + readCount(0) + readCount(1) + readCount(5),
  };
}

/**
 * Parses a POSIX time zone rule, such as `EST5EDT,M3.2.0,M11.1.0`. Returns undefined if it is invalid, or has
 * daylight saving time without dates.
 */
function parseZoneRule(text: string): OffsetAt | undefined {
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
