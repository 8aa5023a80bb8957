// Validates the fields with which a command says when a key expires.

import { LEASE_TTL_MS_MAX, LEASE_TTL_MS_MIN } from '../../lib/limits.ts';
import { TOUCH_LEVEL } from '../../raft/model/level.ts';
import type { KeyLifetime } from '../../raft/model/transaction.ts';
import { type CommandFields, isIntegerInRange } from './command-fields.ts';

/** September 2001. An earlier deadline is a time in seconds, or a duration. */
export const DEADLINE_MS_MIN = 1e12;
/** The end of the year 9999. */
export const DEADLINE_MS_MAX = 253_402_300_799_999;

export const START_TEXT = 'only the leader sets "startMs"';

export function isValidStart(startMs: unknown): startMs is number | undefined {
  return startMs === undefined || isIntegerInRange(startMs, 0, Number.MAX_SAFE_INTEGER / 2);
}

/** From `TOUCH_LEVEL` on, a null time counts as omitted, and a fraction of a millisecond is rounded up. */
export function normalizeLifetime(fields: CommandFields, level: number): CommandFields {
  return level < TOUCH_LEVEL ? fields : normalizeTime(normalizeTime(fields, 'ttlMs'), 'expiresAtMs');
}

function normalizeTime(fields: CommandFields, name: keyof KeyLifetime): CommandFields {
  if (fields[name] === undefined || Number.isInteger(fields[name])) return fields;
  const { [name]: ms, ...rest } = fields;
  return ms === null ? rest : { ...rest, [name]: typeof ms === 'number' ? Math.ceil(ms) : ms };
}

export function findTtlProblem(subject: string, { ttlMs }: CommandFields, level: number): string | undefined {
  const minMs = level < TOUCH_LEVEL ? LEASE_TTL_MS_MIN : 1;
  if (ttlMs === undefined || isIntegerInRange(ttlMs, minMs, LEASE_TTL_MS_MAX)) return undefined;
  return `${subject} takes "ttlMs" from ${minMs} to ${LEASE_TTL_MS_MAX}`;
}

export function findDeadlineProblem({ expiresAtMs }: CommandFields): string | undefined {
  const isValid = expiresAtMs === undefined || isIntegerInRange(expiresAtMs, DEADLINE_MS_MIN, DEADLINE_MS_MAX);
  return isValid ? undefined : '"expiresAtMs" is a Unix time in milliseconds';
}

export function hasLifetime({ ttlMs, expiresAtMs }: KeyLifetime): boolean {
  return (ttlMs ?? expiresAtMs) !== undefined;
}
