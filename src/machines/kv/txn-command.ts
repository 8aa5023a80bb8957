import { isObjectOrArray } from '../../lib/json.ts';
import { TRANSACTION_ITEMS_MAX } from '../../lib/limits.ts';
import { DEADLINE_LEVEL, LEVEL_MAX } from '../../raft/model/level.ts';
import type { Condition, Write } from '../../raft/model/transaction.ts';
import {
  type CommandFields,
  checkKeyLength,
  hasOnlyFields,
  isIntegerInRange,
  type ParseResult,
  rejectCommand,
} from './command-fields.ts';
import { findTtlProblem, hasLifetime, isValidStart, normalizeLifetime, START_TEXT } from './key-lifetime.ts';
import { parseChange, TOUCH_LIFETIME_TEXT } from './operations/changes.ts';
import type { TxnCommand } from './protocol.ts';

const FIELDS = ['op', 'conditions', 'changes', 'ttlMs', 'lease'];

export function parseTxn(fields: CommandFields, level = LEVEL_MAX): ParseResult<TxnCommand> {
  const { conditions = [], changes: sentChanges, ttlMs, lease, startMs } = fields;
  const hasOnlyKnownFields = hasOnlyFields(fields, level < DEADLINE_LEVEL ? FIELDS : [...FIELDS, 'startMs']);
  if (!hasOnlyKnownFields || !Array.isArray(conditions) || !Array.isArray(sentChanges))
    return rejectCommand(
      'txn takes a list of "changes", and optionally a list of "conditions", and "ttlMs" or "lease"',
    );
  const changes = sentChanges.map((change) => normalizeLifetime(Object(change), level) as unknown as Write);
  if (Math.max(conditions.length, changes.length) > TRANSACTION_ITEMS_MAX)
    return rejectCommand(`txn takes at most ${TRANSACTION_ITEMS_MAX} conditions, and as many changes`);
  if (!conditions.every(isCondition))
    return rejectCommand(
      'a condition is {"key","value"}, {"key","index"}, {"key","exists"} or {"lock","token"}, with a number as index or token',
    );
  for (const change of changes) {
    if (isPlainWrite(change)) continue;
    if (level < DEADLINE_LEVEL)
      return rejectCommand('a change is {"op":"put","key","value"} or {"op":"delete","key"}, with texts');
    const parsed = parseChange(Object(change), level);
    if (!parsed.ok) return parsed;
    if (change.op === 'touch' && !hasLifetime(change) && ttlMs === undefined) return rejectCommand(TOUCH_LIFETIME_TEXT);
  }
  if (!isValidStart(startMs)) return rejectCommand(START_TEXT);
  const ttlProblem = findTtlProblem('txn', fields, level);
  if (ttlProblem !== undefined) return rejectCommand(ttlProblem);
  if (lease !== undefined && (!isIntegerInRange(lease) || ttlMs !== undefined))
    return rejectCommand('txn takes either the id of a "lease" or "ttlMs"');
  const command = { op: 'txn', conditions, changes, ttlMs: ttlMs as number | undefined, lease, startMs } as const;
  return rejectInvalidChanges(changes) ?? rejectOverlaps(changes) ?? { ok: true, command };
}

/** In sorted order, all names under a prefix follow it directly. */
function rejectOverlaps(changes: readonly Write[]): ParseResult<never> | undefined {
  const prefixes = new Set(changes.flatMap((change) => ('prefix' in change ? change.prefix : [])));
  if (prefixes.size === 0) return undefined;
  const names = changes.map((change) => ('key' in change ? change.key : change.prefix)).sort();
  const prefix = names.find((name, position) => prefixes.has(name) && names[position + 1]?.startsWith(name));
  if (prefix === undefined) return undefined;
  return rejectCommand(`the prefix ${JSON.stringify(prefix)} is deleted, so no other change may be under it`);
}

function rejectInvalidChanges(changes: readonly Write[]): ParseResult<never> | undefined {
  const seenKeys = new Set<string>();
  for (const change of changes) {
    if (!('key' in change)) continue;
    const { key } = change;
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

function isPlainWrite(candidate: unknown): boolean {
  if (!isObjectOrArray(candidate) || typeof candidate.key !== 'string') return false;
  if (candidate.op === 'delete') return hasOnlyFields(candidate, ['op', 'key']);
  return (
    candidate.op === 'put' && typeof candidate.value === 'string' && hasOnlyFields(candidate, ['op', 'key', 'value'])
  );
}
