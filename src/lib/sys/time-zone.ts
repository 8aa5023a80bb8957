/**
 * The local time zone, as the C library and so `date` see it. Node has its own reading of TZ: it ignores summer time if TZ
 * names a file, takes a POSIX rule as UTC, and uses its own copy of the zone database.
 */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { type OffsetAt, parseZoneRule } from './zone-rule.ts';

export interface TimeZone {
  readonly offsetAt: OffsetAt;
  /** False if the offsets are a guess: close enough to print a time, but not to choose one. */
  readonly isKnown: boolean;
}

const SYSTEM_ZONE = '/etc/localtime';
const ZONE_DIRECTORY = '/usr/share/zoneinfo';

/** Values of TZ that mean UTC if there is no such file. */
const UTC_NAME = /^(|(Etc\/)?(UTC|GMT)|\/etc\/localtime)$/;

/** Most C libraries take the dates of the United States if a rule has none. */
const DEFAULT_SUMMER = 'M3.2.0,M11.1.0';

const HEADER_BYTES = 44;
const TYPE_BYTES = 6;

let cached: { readonly name: string; readonly zone: TimeZone } | undefined;

export function localZone(): TimeZone {
  const name = process.env.TZ ?? SYSTEM_ZONE;
  if (cached?.name !== name) cached = { name, zone: findZone(name.replace(/^:/, '')) };
  return cached.zone;
}

function findZone(name: string): TimeZone {
  const zone = readZoneFile(resolve(process.env.TZDIR || ZONE_DIRECTORY, name));
  if (zone !== undefined) return zone;
  const offsetAt = parseZoneRule(name);
  if (offsetAt !== undefined) return { offsetAt, isKnown: true };
  return { offsetAt: parseZoneRule(`${name},${DEFAULT_SUMMER}`) ?? (() => 0), isKnown: UTC_NAME.test(name) };
}

function readZoneFile(path: string): TimeZone | undefined {
  try {
    return decodeZoneFile(readFileSync(path));
  } catch {
    // The C library also tries TZ as a rule if the file is missing, unreadable or cut short.
    return undefined;
  }
}

/** Decodes TZif from version 2 on (RFC 8536): a block with 32-bit times, one with 64-bit times, and a rule for later years. */
function decodeZoneFile(file: Buffer): TimeZone | undefined {
  if (!/^TZif[2-9]/.test(file.toString('latin1', 0, 5))) return undefined;
  const block = file.subarray(decodeHeader(file, 4).blockBytes);
  const { changeCount, leapCount, blockBytes } = decodeHeader(block, 8);
  const typesAt = HEADER_BYTES + 9 * changeCount;
  const offsetOfType = (type: number) => 1_000 * block.readInt32BE(typesAt + TYPE_BYTES * type);
  const changes = Array.from({ length: changeCount }, (_, i) => ({
    timeMs: 1_000 * Number(block.readBigInt64BE(HEADER_BYTES + 8 * i)),
    offsetMs: offsetOfType(block.readUInt8(typesAt - changeCount + i)),
  }));
  const firstOffsetMs = offsetOfType(0);
  const rule = parseZoneRule(block.toString('latin1', blockBytes).trim());
  const ruleFromMs = changes.at(-1)?.timeMs ?? Number.POSITIVE_INFINITY;
  return {
    offsetAt: (timeMs) =>
      rule !== undefined && timeMs >= ruleFromMs
        ? rule(timeMs)
        : (changes.findLast((change) => change.timeMs <= timeMs)?.offsetMs ?? firstOffsetMs),
    // In a zone that counts leap seconds, `date` is about half a minute behind these offsets.
    isKnown: leapCount === 0,
  };
}

function decodeHeader(block: Buffer, timeBytes: number) {
  const count = (position: number) => block.readUInt32BE(20 + 4 * position);
  const [leapCount, changeCount] = [count(2), count(3)];
  const tableBytes = leapCount * (timeBytes + 4) + changeCount * (timeBytes + 1) + count(4) * TYPE_BYTES;
  // The other three counts are of bytes: two kinds of indicators, and the abbreviations.
  return { leapCount, changeCount, blockBytes: HEADER_BYTES + tableBytes + count(0) + count(1) + count(5) };
}
