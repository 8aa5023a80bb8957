import { TRANSACTION_ITEMS_MAX } from '../../lib/limits.ts';
import type { Condition, Write } from '../model/transaction.ts';
import { bad, badKey, type Fields, hasOnly, isInteger, type Parsed } from './command-fields.ts';
import { isTtl, TTL_FORM } from './lease-command.ts';
import type { TxnCommand } from './protocol.ts';

export function parseTxn(fields: Fields): Parsed<TxnCommand> {
  const { conditions = [], changes, ttlMs, lease } = fields;
  const isKnown = hasOnly(fields, ['op', 'conditions', 'changes', 'ttlMs', 'lease']);
  if (!isKnown || !Array.isArray(conditions) || !Array.isArray(changes))
    return bad(
      'txn takes a list of "changes", and optionally a list of "conditions", and "ttlMs" or "lease"',
    );
  if (Math.max(conditions.length, changes.length) > TRANSACTION_ITEMS_MAX)
    return bad(`txn takes at most ${TRANSACTION_ITEMS_MAX} conditions, and as many changes`);
  if (!conditions.every(isCondition))
    return bad(
      'a condition is {"key","value"}, {"key","index"}, {"key","exists"} or {"lock","token"}, with a number as index or token',
    );
  if (!changes.every(isWrite))
    return bad('a change is {"op":"put","key","value"} or {"op":"delete","key"}, with texts');
  if (ttlMs !== undefined && !isTtl(ttlMs)) return bad(`txn takes ${TTL_FORM}`);
  if (lease !== undefined && (!isInteger(lease) || ttlMs !== undefined))
    return bad('txn takes either the id of a "lease" or "ttlMs"');
  return badChange(changes) ?? { ok: true, command: { op: 'txn', conditions, changes, ttlMs, lease } };
}

function badChange(changes: readonly Write[]): Parsed<never> | undefined {
  const keys = new Set<string>();
  for (const { key } of changes) {
    const refusal = keys.has(key) ? bad(`the key ${JSON.stringify(key)} is changed twice`) : badKey(key);
    if (refusal !== undefined) return refusal;
    keys.add(key);
  }
  return undefined;
}

function isCondition(given: unknown): given is Condition {
  if (!isFields(given) || Object.keys(given).length !== 2) return false;
  const { key, value, index, exists, lock, token } = given;
  if (typeof lock === 'string') return isInteger(token);
  return (
    typeof key === 'string' && (typeof value === 'string' || isInteger(index) || typeof exists === 'boolean')
  );
}

function isWrite(given: unknown): given is Write {
  if (!isFields(given) || typeof given.key !== 'string') return false;
  if (given.op === 'delete') return hasOnly(given, ['op', 'key']);
  return given.op === 'put' && typeof given.value === 'string' && hasOnly(given, ['op', 'key', 'value']);
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null;
}
