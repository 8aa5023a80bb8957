import { isObjectOrArray } from '../../lib/json.ts';
import { TRANSACTION_ITEMS_MAX } from '../../lib/limits.ts';
import type { Condition, Write } from '../../raft/model/transaction.ts';
import {
  type CommandFields,
  checkKeyLength,
  hasOnlyFields,
  isIntegerInRange,
  type ParseResult,
  rejectCommand,
} from './command-fields.ts';
import { isValidTtl, TTL_RANGE_TEXT } from './lease-command.ts';
import type { TxnCommand } from './protocol.ts';

export function parseTxn(fields: CommandFields): ParseResult<TxnCommand> {
  const { conditions = [], changes, ttlMs, lease } = fields;
  const hasOnlyKnownFields = hasOnlyFields(fields, ['op', 'conditions', 'changes', 'ttlMs', 'lease']);
  if (!hasOnlyKnownFields || !Array.isArray(conditions) || !Array.isArray(changes))
    return rejectCommand(
      'txn takes a list of "changes", and optionally a list of "conditions", and "ttlMs" or "lease"',
    );
  if (Math.max(conditions.length, changes.length) > TRANSACTION_ITEMS_MAX)
    return rejectCommand(`txn takes at most ${TRANSACTION_ITEMS_MAX} conditions, and as many changes`);
  if (!conditions.every(isCondition))
    return rejectCommand(
      'a condition is {"key","value"}, {"key","index"}, {"key","exists"} or {"lock","token"}, with a number as index or token',
    );
  if (!changes.every(isWrite))
    return rejectCommand('a change is {"op":"put","key","value"} or {"op":"delete","key"}, with texts');
  if (ttlMs !== undefined && !isValidTtl(ttlMs)) return rejectCommand(`txn takes ${TTL_RANGE_TEXT}`);
  if (lease !== undefined && (!isIntegerInRange(lease) || ttlMs !== undefined))
    return rejectCommand('txn takes either the id of a "lease" or "ttlMs"');
  return rejectInvalidChanges(changes) ?? { ok: true, command: { op: 'txn', conditions, changes, ttlMs, lease } };
}

function rejectInvalidChanges(changes: readonly Write[]): ParseResult<never> | undefined {
  const seenKeys = new Set<string>();
  for (const { key } of changes) {
    const rejection = seenKeys.has(key)
      ? rejectCommand(`the key ${JSON.stringify(key)} is changed twice`)
      : checkKeyLength(key);
    if (rejection !== undefined) return rejection;
    seenKeys.add(key);
  }
  return undefined;
}

function isCondition(candidate: unknown): candidate is Condition {
  if (!isObjectOrArray(candidate) || Object.keys(candidate).length !== 2) return false;
  const { key, value, index, exists, lock, token } = candidate;
  if (typeof lock === 'string') return isIntegerInRange(token);
  return (
    typeof key === 'string' && (typeof value === 'string' || isIntegerInRange(index) || typeof exists === 'boolean')
  );
}

function isWrite(candidate: unknown): candidate is Write {
  if (!isObjectOrArray(candidate) || typeof candidate.key !== 'string') return false;
  if (candidate.op === 'delete') return hasOnlyFields(candidate, ['op', 'key']);
  return (
    candidate.op === 'put' && typeof candidate.value === 'string' && hasOnlyFields(candidate, ['op', 'key', 'value'])
  );
}
