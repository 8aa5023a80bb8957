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

/** From `TOUCH_LEVEL` on, a null `ttlMs` counts as omitted, and a fraction is rounded up. */
export function normalizeTtl(fields: CommandFields, level: number): CommandFields {
  if (level < TOUCH_LEVEL || fields.ttlMs === undefined || Number.isInteger(fields.ttlMs)) return fields;
  const { ttlMs, ...rest } = fields;
  return ttlMs === null ? rest : { ...rest, ttlMs: typeof ttlMs === 'number' ? Math.ceil(ttlMs) : ttlMs };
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
