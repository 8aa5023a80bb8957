import { createUsageError } from '../../lib/errors.ts';
import { LEASE_TTL_MS_MAX } from '../../lib/limits.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from '../../lib/time.ts';

/** Each unit as it can be written, and its length in milliseconds. */
const UNITS: readonly (readonly [pattern: string, milliseconds: number])[] = [
  // A month counts as 31 days, so that `--keep 6mo` never keeps less than six calendar months.
  ['(?:mo|months?)', 31 * DAY_MS],
  ['(?:w|weeks?)', 7 * DAY_MS],
  ['(?:d|days?)', DAY_MS],
  ['(?:h|hr|hrs|hours?)', HOUR_MS],
  ['(?:m|mins?|minutes?)', MINUTE_MS],
  ['(?:s|secs?|seconds?)', SECOND_MS],
  ['(?:ms|milliseconds?)', 1],
];

/** Matches a duration such as `1h30m`: each unit at most once, the largest first. */
const DURATION_PATTERN = new RegExp(`^${UNITS.map(([unit]) => String.raw`(?:(\d+(?:\.\d+)?) ?${unit} ?)?`).join('')}$`);

/** Matches an ISO 8601 duration such as `PT1H30M`. Months are excluded, because they have no fixed length. */
const ISO_DURATION_PATTERN = /^P(?=[\dT])(?:\d+D)?(?:T(?=\d)(?:\d+H)?(?:\d+M)?(?:[\d.]+S)?)?$/;

const SHORT_DURATION_SECONDS_MAX = 3600;

/** Parses a duration such as `90s`, `1h30m` or `250ms`. Returns undefined if the text is not a duration. */
export function parseDurationMs(text: string): number | undefined {
  const normalized = ISO_DURATION_PATTERN.test(text) ? text.replace(/[PT]/g, '').toLowerCase() : text;
  const [, ...amountsByUnit] = normalized === '' ? [] : (DURATION_PATTERN.exec(normalized) ?? []);
  if (amountsByUnit.length === 0) return undefined;
  return Math.round(
    amountsByUnit.reduce((sum, count = '0', unitIndex) => sum + Number(count) * (UNITS[unitIndex]?.[1] ?? 0), 0),
  );
}

/** Parses a positive duration of up to an hour to milliseconds. A number without a unit is in seconds. */
export function parseShortDurationMs(text: string): number {
  const milliseconds = parseSecondsOrDuration(text) ?? 0;
  if (milliseconds >= 1 && milliseconds <= SHORT_DURATION_SECONDS_MAX * 1000) return milliseconds;
  throw createUsageError(
    `Expected a number of seconds above 0, at most ${SHORT_DURATION_SECONDS_MAX}, or a time such as 1m30s, not "${text}".`,
  );
}

/** Like `parseShortDurationMs`, but accepts durations from `minMs` up to a year. */
export function parseLongDurationMs(text: string, minMs = 0): number {
  const milliseconds = parseSecondsOrDuration(text) ?? -1;
  if (milliseconds >= minMs && milliseconds <= LEASE_TTL_MS_MAX) return milliseconds;
  throw createUsageError(`Expected a time from ${minMs / 1_000}s to 365d, such as 30s or 1h30m, not "${text}".`);
}

function parseSecondsOrDuration(text: string): number | undefined {
  const trimmed = text.trim();
  return parseDurationMs(/^\d+(\.\d{1,3})?$/.test(trimmed) ? `${trimmed}s` : trimmed);
}
