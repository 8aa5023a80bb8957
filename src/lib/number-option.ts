// Reads the numeric options of the library. Plain JavaScript often passes them as text, from `process.env`.

import { createUsageError } from './errors.ts';
import { LEASE_TTL_MS_MAX, LEASE_TTL_MS_MIN } from './limits.ts';

/** Node's timers fire at once if their delay is longer than this, which is almost 25 days. */
const TIMER_DELAY_MS_MAX = 2 ** 31 - 1;

/**
 * Returns a number of at least `min`, or undefined if the option is absent. If `integerMax` is given, the number must
 * also be an integer no larger than that. Errors: `usage`.
 */
export function readNumber(name: string, option: unknown, integerMax?: number, min = 0): number | undefined {
  if (option === undefined || option === null) return undefined;
  const value = typeof option === 'string' && option.trim() !== '' ? Number(option) : option;
  if (typeof value === 'number' && value >= min)
    if (integerMax === undefined || (Number.isInteger(value) && value <= integerMax)) return value;
  const expected = integerMax === undefined ? `a number of at least ${min}` : `an integer from ${min} to ${integerMax}`;
  const given = typeof option === 'number' ? option : `the ${typeof option} "${String(option)}"`;
  throw createUsageError(`${name} must be ${expected}, not ${given}.`);
}

export function readInteger(name: string, option: unknown, min = 0): number | undefined {
  return readNumber(name, option, Number.MAX_SAFE_INTEGER, min);
}

/** Reads the TTL of a key, and rounds it up. */
export function readKeyTtlMs(option: unknown): number | undefined {
  return readNumber('ttlMs', typeof option === 'number' ? Math.ceil(option) : option, LEASE_TTL_MS_MAX, 1);
}

export function readLeaseTtlMs(option: unknown): number | undefined {
  return readNumber('ttlMs', option, LEASE_TTL_MS_MAX, LEASE_TTL_MS_MIN);
}

/** Reads a duration, and shortens it to what a timer can wait. */
export function readTimeoutMs(name: string, option: unknown): number | undefined {
  const value = readNumber(name, option);
  return value && Math.min(value, TIMER_DELAY_MS_MAX);
}
