// Parses the writes that `DEADLINE_LEVEL` adds, which are commands of their own and changes of a transaction.

import { TRANSACTION_ITEMS_MAX } from '../../lib/limits.ts';
import type { Increment, Write } from '../../raft/model/transaction.ts';
import {
  type CommandFields,
  checkKeyLength,
  hasOnlyFields,
  isIntegerInRange,
  type ParseResult,
  rejectCommand,
} from './command-fields.ts';
import { isValidTtl, TTL_RANGE_TEXT } from './lease-command.ts';
import type { KvCommand } from './protocol.ts';

/** September 2001. An earlier deadline is a time in seconds, or a duration. */
export const DEADLINE_MS_MIN = 1e12;
/** The end of the year 9999. */
export const DEADLINE_MS_MAX = 253_402_300_799_999;

export function parseWrite(fields: CommandFields): ParseResult<Write> {
  const { op, key, value, prefix, ttlMs, expiresAtMs, keepTtl } = fields;
  if (ttlMs !== undefined && !isValidTtl(ttlMs)) return rejectCommand(`a change takes ${TTL_RANGE_TEXT}`);
  switch (op) {
    case 'put':
      if (expiresAtMs !== undefined && !isIntegerInRange(expiresAtMs, DEADLINE_MS_MIN, DEADLINE_MS_MAX))
        return rejectCommand('"expiresAtMs" is a Unix time in milliseconds');
      return hasOnlyFields(fields, ['op', 'key', 'value', 'ttlMs', 'expiresAtMs', 'keepTtl']) &&
        typeof key === 'string' &&
        typeof value === 'string' &&
        (keepTtl === undefined || typeof keepTtl === 'boolean')
        ? accept(fields)
        : rejectCommand('a put takes a text "key" and "value", and optionally "ttlMs", "expiresAtMs" and "keepTtl"');
    case 'delete':
      return hasOnlyFields(fields, ['op', 'key']) && typeof key === 'string'
        ? accept(fields)
        : rejectCommand('delete takes a text "key", and nothing else');
    case 'increment':
      return hasOnlyFields(fields, ['op', 'key', 'by', 'max', 'ttlMs']) &&
        typeof key === 'string' &&
        [fields.by, fields.max].every((each) => each === undefined || Number.isSafeInteger(each))
        ? accept(fields)
        : rejectCommand('increment takes a text "key", and optionally the integers "by", "max" and "ttlMs"');
    case 'deletePrefix':
      return hasOnlyFields(fields, ['op', 'prefix']) && typeof prefix === 'string' && prefix !== ''
        ? accept(fields)
        : rejectCommand('deletePrefix takes a text "prefix" that is not empty, and nothing else');
    default:
      return rejectCommand('the "op" of a change is put, delete, increment or deletePrefix');
  }
}

function accept(fields: CommandFields): ParseResult<Write> {
  return { ok: true, command: fields as unknown as Write };
}

export function parseIncrement({ startMs, ...fields }: CommandFields): ParseResult<KvCommand> {
  const parsed = parseWrite(fields);
  if (!parsed.ok) return parsed;
  const increment = parsed.command as Increment;
  if (!isValidStart(startMs)) return rejectCommand(START_TEXT);
  return checkKeyLength(increment.key) ?? { ok: true, command: { ...increment, startMs } };
}

export const START_TEXT = 'only the leader sets "startMs"';

export function isValidStart(startMs: unknown): startMs is number | undefined {
  return startMs === undefined || isIntegerInRange(startMs, 0, Number.MAX_SAFE_INTEGER / 2);
}

export function parseKeyExpiry(fields: CommandFields): ParseResult<KvCommand> {
  const { keys, through } = fields;
  return hasOnlyFields(fields, ['op', 'keys', 'through']) &&
    Array.isArray(keys) &&
    keys.length <= TRANSACTION_ITEMS_MAX &&
    keys.every((key) => typeof key === 'string') &&
    isIntegerInRange(through)
    ? { ok: true, command: { op: 'expireKeys', keys, through } }
    : rejectCommand(`expireKeys takes up to ${TRANSACTION_ITEMS_MAX} text "keys", and the index "through"`);
}
