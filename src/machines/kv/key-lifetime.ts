// Validates the fields with which a command says when a key expires.

import type { KeyLifetime } from '../../raft/model/transaction.ts';
import { type CommandFields, isIntegerInRange } from './command-fields.ts';
import { isValidTtl, TTL_RANGE_TEXT } from './lease-command.ts';

/** September 2001. An earlier deadline is a time in seconds, or a duration. */
export const DEADLINE_MS_MIN = 1e12;
/** The end of the year 9999. */
export const DEADLINE_MS_MAX = 253_402_300_799_999;

export const START_TEXT = 'only the leader sets "startMs"';

export function isValidStart(startMs: unknown): startMs is number | undefined {
  return startMs === undefined || isIntegerInRange(startMs, 0, Number.MAX_SAFE_INTEGER / 2);
}

export function findTtlProblem(subject: string, { ttlMs }: CommandFields): string | undefined {
  return ttlMs === undefined || isValidTtl(ttlMs) ? undefined : `${subject} takes ${TTL_RANGE_TEXT}`;
}

export function findDeadlineProblem({ expiresAtMs }: CommandFields): string | undefined {
  const isValid = expiresAtMs === undefined || isIntegerInRange(expiresAtMs, DEADLINE_MS_MIN, DEADLINE_MS_MAX);
  return isValid ? undefined : '"expiresAtMs" is a Unix time in milliseconds';
}

export function hasLifetime({ ttlMs, expiresAtMs }: KeyLifetime): boolean {
  return (ttlMs ?? expiresAtMs) !== undefined;
}
