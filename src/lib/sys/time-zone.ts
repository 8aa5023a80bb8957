/**
 * The local time zone as the C library, and therefore `date`, sees it. Node interprets TZ differently: it ignores
 * daylight saving time if TZ names a file, treats a POSIX rule as UTC, and uses its own copy of the zone database.
 */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { type OffsetAt, parseZoneRule } from './zone-rule.ts';

export interface TimeZone {
  readonly offsetAt: OffsetAt;
  /** False if the offsets are a guess: good enough to print a time, but not to interpret one that the user gives. */
  readonly isKnown: boolean;
}

const SYSTEM_ZONE_FILE = '/etc/localtime';
const ZONE_DIRECTORY = '/usr/share/zoneinfo';

/** Values of TZ that mean UTC even if no such zone file exists. */
const UTC_NAME = /^(|(Etc\/)?(UTC|GMT)|\/etc\/localtime)$/;

/** The US daylight saving dates, which most C libraries assume if a rule has none. */
const DEFAULT_DST_DATES = 'M3.2.0,M11.1.0';

const HEADER_BYTES = 44;
const TIME_TYPE_BYTES = 6;

let cached: { readonly name: string; readonly zone: TimeZone } | undefined;

export function getLocalZone(): TimeZone {
  const name = process.env.TZ ?? SYSTEM_ZONE_FILE;
  if (cached?.name !== name) cached = { name, zone: findZone(name.replace(/^:/, '')) };
  return cached.zone;
}

function findZone(name: string): TimeZone {
  const zone = readZoneFile(resolve(process.env.TZDIR || ZONE_DIRECTORY, name));
  if (zone !== undefined) return zone;
  const offsetAt = parseZoneRule(name);
  if (offsetAt !== undefined) return { offsetAt, isKnown: true };
  return {
    offsetAt: parseZoneRule(`${name},${DEFAULT_DST_DATES}`) ?? (() => 0),
    isKnown: UTC_NAME.test(name),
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
  const typesAt = HEADER_BYTES + 9 * changeCount;
  const readTypeOffset = (type: number) => 1_000 * block.readInt32BE(typesAt + TIME_TYPE_BYTES * type);
  const transitions = Array.from({ length: changeCount }, (_, i) => ({
    timeMs: 1_000 * Number(block.readBigInt64BE(HEADER_BYTES + 8 * i)),
    offsetMs: readTypeOffset(block.readUInt8(typesAt - changeCount + i)),
  }));
  const firstOffsetMs = readTypeOffset(0);
  const rule = parseZoneRule(block.toString('latin1', blockBytes).trim());
  const ruleFromMs = transitions.at(-1)?.timeMs ?? Number.POSITIVE_INFINITY;
  return {
    offsetAt: (timeMs) =>
      rule !== undefined && timeMs >= ruleFromMs
        ? rule(timeMs)
        : (transitions.findLast((change) => change.timeMs <= timeMs)?.offsetMs ?? firstOffsetMs),
    // In a zone that counts leap seconds, `date` is about half a minute behind these offsets.
    isKnown: leapCount === 0,
  };
}

function decodeHeader(block: Buffer, timeBytes: number) {
  const readCount = (position: number) => block.readUInt32BE(20 + 4 * position);
  const [leapCount, changeCount] = [readCount(2), readCount(3)];
  const tableBytes =
    leapCount * (timeBytes + 4) + changeCount * (timeBytes + 1) + readCount(4) * TIME_TYPE_BYTES;
  // The other three counts are byte lengths: two kinds of indicators, and the zone abbreviations.
  return {
    leapCount,
    changeCount,
    blockBytes: HEADER_BYTES + tableBytes + readCount(0) + readCount(1) + readCount(5),
  };
}
