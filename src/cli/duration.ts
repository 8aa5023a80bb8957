import { counted } from '../lib/counted.ts';
import { LEASE_TTL_MS_MAX } from '../lib/limits.ts';
import { usage } from './values.ts';

const DAY_MS = 86_400_000;

/** Each unit as it can be written, its milliseconds, and its name in output if it is used there. */
const UNITS: readonly (readonly [pattern: string, milliseconds: number, name?: string])[] = [
  // The longest month, so that `--keep 6mo` never keeps less than six calendar months.
  ['(?:mo|months?)', 31 * DAY_MS],
  ['(?:w|weeks?)', 7 * DAY_MS],
  ['(?:d|days?)', DAY_MS, 'day'],
  ['(?:h|hr|hrs|hours?)', 3_600_000, 'hour'],
  ['(?:m|mins?|minutes?)', 60_000, 'minute'],
  ['(?:s|secs?|seconds?)', 1_000, 'second'],
  ['(?:ms|milliseconds?)', 1, 'millisecond'],
];

/** `1h30m`: each unit at most once, the largest first. */
const DURATION = new RegExp(
  `^${UNITS.map(([unit]) => String.raw`(?:(\d+(?:\.\d+)?) ?${unit} ?)?`).join('')}$`,
);

/** `PT1H30M` (ISO 8601). There, an M before the T is a month, which has no fixed length. */
const ISO_DURATION = /^P(?=[\dT])(?:\d+D)?(?:T(?=\d)(?:\d+H)?(?:\d+M)?(?:[\d.]+S)?)?$/;

const SECONDS_MAX = 3600;

/** A duration such as `90s`, `1h30m` or `250ms` in milliseconds; undefined for other texts. */
export function durationMs(text: string): number | undefined {
  const given = ISO_DURATION.test(text) ? text.replace(/[PT]/g, '').toLowerCase() : text;
  const [, ...counts] = given === '' ? [] : (DURATION.exec(given) ?? []);
  if (counts.length === 0) return undefined;
  return Math.round(counts.reduce((sum, count = '0', at) => sum + Number(count) * (UNITS[at]?.[1] ?? 0), 0));
}

/** Spells a duration out without rounding it: `1 hour 30 minutes`. */
export function formatExactDuration(milliseconds: number): string {
  const parts: string[] = [];
  let restMs = milliseconds;
  for (const [, unitMs, name] of UNITS) {
    if (name === undefined || restMs < unitMs) continue;
    parts.push(counted(Math.floor(restMs / unitMs), name));
    restMs %= unitMs;
  }
  return parts.join(' ');
}

/** A duration above 0 in milliseconds. A number without a unit is in seconds. */
export function parseSeconds(text: string): number {
  const milliseconds = secondsOrDurationMs(text) ?? 0;
  if (milliseconds >= 1 && milliseconds <= SECONDS_MAX * 1000) return milliseconds;
  throw usage(
    `Expected a number of seconds above 0, at most ${SECONDS_MAX}, or a time such as 1m30s, not "${text}".`,
  );
}

/** As `parseSeconds`, but from `minMs` up to a year. */
export function parseLongTime(text: string, minMs = 0): number {
  const milliseconds = secondsOrDurationMs(text) ?? -1;
  if (milliseconds >= minMs && milliseconds <= LEASE_TTL_MS_MAX) return milliseconds;
  throw usage(`Expected a time from ${minMs / 1_000}s to 365d, such as 30s or 1h30m, not "${text}".`);
}

function secondsOrDurationMs(text: string): number | undefined {
  const given = text.trim();
  return durationMs(/^\d+(\.\d{1,3})?$/.test(given) ? `${given}s` : given);
}
