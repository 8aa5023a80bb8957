/** Formats durations, sizes and counts for people. A null amount is unknown, and is shown as `UNKNOWN_VALUE`. */

import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from '../time.ts';
import { pluralize } from './pluralize.ts';

/** The placeholder for an unknown value. */
export const UNKNOWN_VALUE = '-';

const DURATION_STYLES = {
  sentence: formatSentenceDuration,
  precise: formatPreciseDuration,
  exact: formatExactDuration,
  compact: formatCompactDuration,
};

/**
 * Formats a duration in one of these styles:
 * - `sentence`: rounded, in the largest unit that fits at least twice: `90 s`, `2 minutes`, `36 hours`, `2 days`.
 * - `precise`: like `sentence`, but short durations are precise enough to compare: `0.7 s`, `1.4 s`, `14 s`.
 * - `exact`: spelled out without rounding: `1 hour 30 minutes`.
 * - `compact`: at most six characters, for tables: `0.8 ms`, `340 ms`, `1.2 s`, `4 min`.
 */
export function formatDuration(ms: number | null, style: keyof typeof DURATION_STYLES = 'sentence'): string {
  return ms === null ? UNKNOWN_VALUE : DURATION_STYLES[style](ms);
}

const BYTES_STYLES = { sentence: formatSentenceBytes, binary: formatBinaryBytes, compact: formatCompactBytes };

/**
 * Formats a size in one of these styles:
 * - `sentence`: in kB or MB: `500 kB`, `1.5 MB`.
 * - `binary`: in the largest power of 1024 that fits: `512 B`, `1.5 MiB`.
 * - `compact`: at most six characters, for tables: `812 kB`, `1.2 GB`.
 */
export function formatBytes(bytes: number | null, style: keyof typeof BYTES_STYLES = 'sentence'): string {
  return bytes === null ? UNKNOWN_VALUE : BYTES_STYLES[style](bytes);
}

/** Formats a ratio, where 1 is `100%`. */
export function formatPercent(ratio: number | null): string {
  return ratio === null ? UNKNOWN_VALUE : `${Math.round(ratio * 100)}%`;
}

/** Formats a count with thousands separators, or a large count in thousands or millions: `1,204`, `230k`. */
export function formatCount(count: number | null): string {
  if (count === null) return UNKNOWN_VALUE;
  const rounded = Math.round(count);
  if (rounded < 100_000) return groupDigits(rounded);
  return rounded < 10_000_000 ? `${Math.floor(rounded / 1_000)}k` : `${Math.floor(rounded / 1_000_000)}M`;
}

/** Formats an integer as `1,204`. The first call of `toLocaleString` loads locale data, which delays a first frame. */
export function groupDigits(integer: number): string {
  return String(integer).replace(/\B(?=(\d{3})+$)/g, ',');
}

const UNITS_ABOVE_SECOND = [
  ['day', DAY_MS],
  ['hour', HOUR_MS],
  ['minute', MINUTE_MS],
] as const;

function formatSentenceDuration(ms: number): string {
  for (const [name, unitMs] of UNITS_ABOVE_SECOND)
    if (ms >= 2 * unitMs) return pluralize(Math.round(ms / unitMs), name);
  return `${Math.round(ms / SECOND_MS)} s`;
}

function formatPreciseDuration(ms: number): string {
  return ms < 9_950 ? `${(ms / SECOND_MS).toFixed(1)} s` : formatSentenceDuration(ms);
}

function formatExactDuration(ms: number): string {
  const parts: string[] = [];
  let restMs = ms;
  for (const [name, unitMs] of [...UNITS_ABOVE_SECOND, ['second', SECOND_MS], ['millisecond', 1]] as const) {
    if (restMs < unitMs) continue;
    parts.push(pluralize(Math.floor(restMs / unitMs), name));
    restMs %= unitMs;
  }
  return parts.join(' ');
}

function formatCompactDuration(ms: number): string {
  if (Math.round(ms) < SECOND_MS) return `${formatShortNumber(ms)} ms`;
  if (ms < MINUTE_MS) return `${formatShortNumber(ms / SECOND_MS)} s`;
  if (ms < HOUR_MS) return `${Math.floor(ms / MINUTE_MS)} min`;
  return ms < 2 * DAY_MS ? `${Math.floor(ms / HOUR_MS)} h` : `${Math.floor(ms / DAY_MS)} d`;
}

function formatSentenceBytes(bytes: number): string {
  return bytes < 1e6 ? `${Math.round(bytes / 1e3)} kB` : `${(bytes / 1e6).toFixed(1)} MB`;
}

function formatBinaryBytes(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  const power = units.findLastIndex((_, exponent) => bytes >= 1024 ** exponent);
  return power < 1 ? `${bytes} B` : `${(bytes / 1024 ** power).toFixed(1)} ${units[power]}`;
}

function formatCompactBytes(bytes: number): string {
  const units = ['B', 'kB', 'MB', 'GB', 'TB'];
  // The factor 1.0005 moves a size that would round to `1000 kB` up to `1 MB`.
  const power = Math.min(units.length - 1, Math.floor(Math.log10(Math.max(1, bytes) * 1.0005) / 3));
  return `${formatShortNumber(bytes / 1000 ** power)} ${units[power]}`;
}

/** Rounds a number below 10 to one decimal (dropping `.0`), and a larger one to an integer. */
function formatShortNumber(value: number): string {
  const short = value < 9.95 ? value.toFixed(1) : value.toFixed(0);
  return short.replace(/\.0$/, '');
}

/** Orders names and versions with their numbers by value, so that `node2` comes before `node10`. */
export function compareNaturally(a: string, b: string): number {
  return a.localeCompare(b, 'en', { numeric: true });
}
