/**
 * The local time zone as the C library, and therefore `date`, sees it. Node interprets TZ differently: it ignores
 * daylight saving time if TZ names a file, treats a POSIX rule as UTC, and uses its own copy of the zone database.
 * Without TZ, it goes by the name of the link /etc/localtime, so it misses a zone that is mounted into a container.
 */

import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { DAY_MS, HOUR_MS } from '../time.ts';
import { hasZoneFiles } from './platform/clocks.ts';

export interface TimeZone {
  readonly getOffsetMs: UtcOffsetLookup;
  /** False if the offsets are a guess: good enough to print a time, but not to interpret one that the user gives. */
  readonly isExact: boolean;
}

const SYSTEM_ZONE_FILE = '/etc/localtime';
const ZONE_DIRECTORY = '/usr/share/zoneinfo';

/** Values of TZ that mean UTC even if no such zone file exists. */
const UTC_NAME_PATTERN = /^(|(Etc\/)?(UTC|GMT)|\/etc\/localtime)$/;

/** The US daylight saving dates, which most C libraries assume if a rule has none. */
const DEFAULT_DST_DATES = 'M3.2.0,M11.1.0';

const TZIF_HEADER_BYTES = 44;
/** The size of a "local time type" record in a TZif zone file. Its first four bytes are the UTC offset in seconds. */
const TIME_TYPE_BYTES = 6;

let cachedZone: { readonly name: string; readonly zone: TimeZone } | undefined;

/** Returns how far local time is ahead of UTC at a Unix time. Both values are in milliseconds. */
export type UtcOffsetLookup = (timeMs: number) => number;

const ZONE_NAME_PATTERN = '(?:[A-Za-z]{3,}|<[A-Za-z0-9+-]{3,}>)';
const HOURS_PATTERN = String.raw`\d{1,3}(?::[0-5]?\d){0,2}`;
const OFFSET_PATTERN = String.raw`([+-]?(?:2[0-4]|[01]?\d)(?::[0-5]?\d){0,2})`;
const TRANSITION_PATTERN = String.raw`,(J?\d{1,3}|M(?:1[0-2]|0?[1-9])\.[1-5]\.[0-6])(?:/([+-]?${HOURS_PATTERN}))?`;
const POSIX_RULE_PATTERN = new RegExp(
  `^${ZONE_NAME_PATTERN}${OFFSET_PATTERN}(?:${ZONE_NAME_PATTERN}${OFFSET_PATTERN}?${TRANSITION_PATTERN}${TRANSITION_PATTERN})?$`,
);

export function getLocalZone(): TimeZone {
  const name = process.env.TZ ?? SYSTEM_ZONE_FILE;
  if (cachedZone?.name !== name) cachedZone = { name, zone: loadZone(name.replace(/^:/, '')) };
  return cachedZone.zone;
}

function loadZone(name: string): TimeZone {
  const zone = readZoneFile(resolve(process.env.TZDIR || ZONE_DIRECTORY, name));
  if (zone !== undefined) return zone;
  const getOffsetMs = parseZoneRule(name);
  if (getOffsetMs !== undefined) return { getOffsetMs, isExact: true };
  if (!hasZoneFiles() && isKnownToNode(name)) return { getOffsetMs: createNodeOffsetLookup(name), isExact: true };
  return {
    getOffsetMs: parseZoneRule(`${name},${DEFAULT_DST_DATES}`) ?? (() => 0),
    isExact: UTC_NAME_PATTERN.test(name),
  };
}

function isKnownToNode(name: string): boolean {
  return name === SYSTEM_ZONE_FILE || Intl.supportedValuesOf('timeZone').includes(name);
}

function createNodeOffsetLookup(name: string): TimeZone['getOffsetMs'] {
  if (process.env.TZ !== `:${name}` || name === SYSTEM_ZONE_FILE)
    return (timeMs) => -new Date(timeMs).getTimezoneOffset() * 60_000;
  // On Windows, `Date` uses UTC if TZ begins with a colon.
  const { format } = new Intl.DateTimeFormat('en-US', { timeZone: name, timeZoneName: 'longOffset' });
  return (timeMs) => {
    if (Number.isNaN(new Date(timeMs).getTime())) return Number.NaN;
    const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(format(timeMs)) ?? [];
    return (sign === '-' ? -60_000 : 60_000) * (60 * Number(hours) + Number(minutes));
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

/** Decodes a TZif 2+ file (RFC 8536): a block with 32-bit times, one with 64-bit times, and a rule for later years. */
function decodeZoneFile(file: Buffer): TimeZone | undefined {
  if (!/^TZif[2-9]/.test(file.toString('latin1', 0, 5))) return undefined;
  const block = file.subarray(decodeHeader(file, /* timeBytes */ 4).blockBytes);
  const { transitionCount, leapCount, blockBytes } = decodeHeader(block, /* timeBytes */ 8);
  // Each transition takes 9 bytes: all 8-byte times come first, then a 1-byte type index for each.
  const typesStart = TZIF_HEADER_BYTES + 9 * transitionCount;
  const readUtcOffsetMs = (type: number) => 1_000 * block.readInt32BE(typesStart + TIME_TYPE_BYTES * type);
  const transitions = Array.from({ length: transitionCount }, (_, i) => ({
    timeMs: 1_000 * Number(block.readBigInt64BE(TZIF_HEADER_BYTES + 8 * i)),
    offsetMs: readUtcOffsetMs(block.readUInt8(typesStart - transitionCount + i)),
  }));
  const firstOffsetMs = readUtcOffsetMs(0);
  const getRuleOffsetMs = parseZoneRule(block.toString('latin1', blockBytes).trim());
  const lastTransitionAtMs = transitions.at(-1)?.timeMs ?? Number.POSITIVE_INFINITY;
  return {
    getOffsetMs: (timeMs) =>
      getRuleOffsetMs !== undefined && timeMs >= lastTransitionAtMs
        ? getRuleOffsetMs(timeMs)
        : (transitions.findLast((transition) => transition.timeMs <= timeMs)?.offsetMs ?? firstOffsetMs),
    // In a zone that counts leap seconds, `date` is about half a minute behind these offsets.
    isExact: leapCount === 0,
  };
}

/** Decodes a TZif header, which ends with six 32-bit counts. */
function decodeHeader(block: Buffer, timeBytes: number) {
  const readCount = (position: number) => block.readUInt32BE(20 + 4 * position);
  const [leapCount, transitionCount] = [readCount(2), readCount(3)];
  const tableBytes = leapCount * (timeBytes + 4) + transitionCount * (timeBytes + 1) + readCount(4) * TIME_TYPE_BYTES;
  // Counts 0, 1 and 5 are byte lengths: of two arrays of indicators, and of the zone abbreviations.
  return {
    leapCount,
    transitionCount,
    blockBytes: TZIF_HEADER_BYTES + tableBytes + readCount(0) + readCount(1) + readCount(5),
  };
}

/** Parses a POSIX rule such as `EST5EDT,M3.2.0,M11.1.0`. Undefined if it is invalid or has DST without dates. */
function parseZoneRule(text: string): UtcOffsetLookup | undefined {
  const [, standardOffset, dstOffset, startDay, startTime = '2', endDay, endTime = '2'] =
    POSIX_RULE_PATTERN.exec(text) ?? [];
  if (standardOffset === undefined) return undefined;
  // POSIX offsets are positive west of Greenwich, so negate them. `0 - x` avoids a negative zero.
  const standardOffsetMs = 0 - parseRuleTimeMs(standardOffset);
  if (startDay === undefined || endDay === undefined) return () => standardOffsetMs;
  const dstOffsetMs = dstOffset === undefined ? standardOffsetMs + HOUR_MS : 0 - parseRuleTimeMs(dstOffset);
  return (timeMs) => {
    const year = new Date(timeMs).getUTCFullYear();
    const dstStartAtMs = resolveRuleDay(startDay, year) + parseRuleTimeMs(startTime) - standardOffsetMs;
    const dstEndAtMs = resolveRuleDay(endDay, year) + parseRuleTimeMs(endTime) - dstOffsetMs;
    const [hasStarted, hasEnded] = [timeMs >= dstStartAtMs, timeMs >= dstEndAtMs];
    // In the southern hemisphere, daylight saving time spans the new year.
    const isDst = dstStartAtMs > dstEndAtMs ? hasStarted || !hasEnded : hasStarted && !hasEnded;
    return isDst ? dstOffsetMs : standardOffsetMs;
  };
}

/** Parses a time such as `-3:30` into milliseconds. */
function parseRuleTimeMs(text: string): number {
  const [hours = 0, minutes = 0, seconds = 0] = text.split(':').map((part) => Math.abs(Number(part)));
  return (text.startsWith('-') ? -1_000 : 1_000) * (3_600 * hours + 60 * minutes + seconds);
}

/**
 * Returns midnight UTC, in Unix milliseconds, of a day in a POSIX rule: `M3.5.0` is the last Sunday of March, `J60`
 * is always 1 March, and a bare number is the zero-based day of the year.
 */
function resolveRuleDay(day: string, year: number): number {
  const [dayOrMonth = 0, week = 0, weekday = 0] = day.replace(/^[JM]/, '').split('.').map(Number);
  if (day.startsWith('J')) return dayOrMonth < 60 ? Date.UTC(year, 0, dayOrMonth) : Date.UTC(year, 2, dayOrMonth - 59);
  if (!day.startsWith('M')) return Date.UTC(year, 0, dayOrMonth + 1);
  const monthStartMs = Date.UTC(year, dayOrMonth - 1);
  const dayMs = monthStartMs + DAY_MS * (((weekday - new Date(monthStartMs).getUTCDay() + 7) % 7) + 7 * (week - 1));
  return dayMs < Date.UTC(year, dayOrMonth) ? dayMs : dayMs - 7 * DAY_MS;
}
