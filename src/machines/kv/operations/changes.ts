// The operations that are both commands of their own and changes of a transaction.

import { TRANSACTION_ITEMS_MAX } from '../../../lib/limits.ts';
import { isSparedKey } from '../../../lib/reserved-prefix.ts';
import { formatUtcTime } from '../../../lib/sys/format-time.ts';
import { quoteValue } from '../../../lib/text/quote.ts';
import { COUNTER_TTL_LEVEL, DEADLINE_LEVEL, TOUCH_LEVEL } from '../../../raft/model/level.ts';
import type { Increment, KeyLifetime, Touch, Write } from '../../../raft/model/transaction.ts';
import { type CommandFields, hasOnlyFields, type ParseResult, rejectCommand, validateKey } from '../command-fields.ts';
import { findDeadlineProblem, findTtlProblem, hasLifetime, isValidStart, START_TEXT } from '../key-lifetime.ts';
import type { KvCommand, KvProblem, TtlStart } from '../protocol.ts';
import { amount, defineRequest, expiresAtMs, flag, key, text, ttlMs } from '../schema-builders.ts';
import { type ApplyContext, type PlanContext, type Step, transact } from '../transact.ts';
import { parseKey } from './keys.ts';
import { type ChangeOperation, listKeyWrite, quote } from './operation.ts';

const put: ChangeOperation<'put'> = {
  level: 0,
  kind: 'put',
  schema: defineRequest('put', { key, value: text }),
  parse: ({ key, value, ...rest }) =>
    hasOnlyFields(rest, ['op']) && typeof key === 'string' && typeof value === 'string'
      ? validateKey({ op: 'put', key, value })
      : rejectCommand('put takes a text "key" and a text "value", and nothing else'),
  listAccesses: listKeyWrite,
  mayGrow: () => true,
  apply({ key, value }, { table, index }) {
    table.write(key, value, index);
    return { ok: true, index };
  },
  getNewValue: ({ value }) => value,
  describe: (put) => `put ${quote(put.key)} = ${quoteValue(put.value)}${formatLifetime(put as KeyLifetime)}`,
  words: 'put for until keeping its TTL',
  change: {
    schema: defineRequest('put', { key, value: text }, { ttlMs, expiresAtMs, keepTtl: flag }),
    findProblem: (fields) =>
      findDeadlineProblem(fields) ??
      (hasOnlyFields(fields, ['op', 'key', 'value', 'ttlMs', 'expiresAtMs', 'keepTtl']) &&
      typeof fields.key === 'string' &&
      typeof fields.value === 'string' &&
      (fields.keepTtl === undefined || typeof fields.keepTtl === 'boolean')
        ? undefined
        : 'a put takes a text "key" and "value", and optionally "ttlMs", "expiresAtMs" and "keepTtl"'),
    plan(put, { table, command: { ttlMs, lease } }) {
      const { key, value, keepTtl } = put;
      if (keepTtl && table.items.has(key)) return { type: 'write', key, value, lifetime: 'kept' };
      // A key that has just expired must not come back for good.
      if (keepTtl && !hasLifetime(put) && (ttlMs ?? lease) === undefined) return { type: 'failed' };
      return { type: 'write', key, value, lifetime: put };
    },
  },
};

const DELETE_SCHEMA = defineRequest('delete', { key });

const remove: ChangeOperation<'delete'> = {
  level: 0,
  kind: 'delete',
  schema: DELETE_SCHEMA,
  parse: (fields) => parseKey('delete', fields),
  listAccesses: listKeyWrite,
  mayGrow: () => false,
  apply: ({ key }, { table, index }) => ({ ok: true, found: table.delete(key, index) }),
  getNewValue: () => null,
  describe: ({ key }) => `delete ${quote(key)}`,
  words: 'delete',
  noChangeReason: 'the key did not exist',
  change: {
    schema: DELETE_SCHEMA,
    findProblem: (fields) =>
      hasOnlyFields(fields, ['op', 'key']) && typeof fields.key === 'string'
        ? undefined
        : 'delete takes a text "key", and nothing else',
    plan: ({ key }) => ({ type: 'delete', keys: [key] }),
  },
};

const INCREMENT_FIELDS = { by: amount, max: amount, min: amount, ttlMs };

const increment: ChangeOperation<'increment'> = {
  level: DEADLINE_LEVEL,
  kind: 'update',
  schema: defineRequest('increment', { key }, { ...INCREMENT_FIELDS, withDeadline: flag }),
  parse(fields, level) {
    if (level < TOUCH_LEVEL || typeof fields.withDeadline !== 'boolean') return parseTimedChange(fields, level);
    const { withDeadline: _, ...change } = fields;
    return parseTimedChange(change, level);
  },
  listAccesses: listKeyWrite,
  setsDeadlines: true,
  mayGrow: () => true,
  apply(command, context) {
    const { key, ttlMs, startMs } = command;
    const { table, index, level } = context;
    const response = transactAlone(command, context);
    if (!response.ok) return response;
    // A permanent counter at its bound would otherwise refuse for good.
    if (!response.applied && ttlMs !== undefined && needsDeadline(key, context))
      transactAlone({ op: 'touch', key, ttlMs, startMs }, context);
    const item = table.items.get(key);
    const count = Number(item?.value ?? 0);
    const expiresAtMs = level < TOUCH_LEVEL ? undefined : item?.deadline?.atMs;
    return response.applied
      ? { ok: true, incremented: true, count, index, expiresAtMs }
      : { ok: true, incremented: false, count, expiresAtMs };
  },
  getNewValue: () => null,
  describe({ key, by = 1, max, min, ttlMs }) {
    const bounds = `${max === undefined ? '' : ` up to ${max}`}${min === undefined ? '' : ` to at least ${min}`}`;
    return `incr ${quote(key)} by ${by}${bounds}${ttlMs === undefined ? '' : ` (TTL ${ttlMs / 1_000} s)`}`;
  },
  words: 'incr by up to at least TTL',
  label: 'incr',
  noChangeReason: 'it would pass its bound, or the value is not an integer',
  change: {
    schema: defineRequest('increment', { key }, INCREMENT_FIELDS),
    findProblem(fields, level) {
      const { key, by, min, max } = fields;
      const isValid =
        hasOnlyFields(fields, ['op', 'key', 'by', 'max', 'ttlMs', 'min']) &&
        typeof key === 'string' &&
        (min === undefined || level >= TOUCH_LEVEL) &&
        [by, min, max].every((each) => each === undefined || Number.isSafeInteger(each));
      if (isValid) return Number(min) > Number(max) ? '"min" is above "max"' : undefined;
      const bounds = level < TOUCH_LEVEL ? '"max"' : '"min", "max"';
      return `increment takes a text "key", and optionally the integers "by", ${bounds} and "ttlMs"`;
    },
    plan: planIncrement,
  },
};

/** Whether an increment with a TTL gives it to this existing counter. */
function needsDeadline(key: string, { table, level }: Pick<ApplyContext, 'table' | 'level'>): boolean {
  return level >= TOUCH_LEVEL && !table.items.get(key)?.deadline && table.leases.leaseOf(key) === undefined;
}

function planIncrement(increment: Increment, context: PlanContext): Step {
  const { key, by = 1, max = Infinity, min = -Infinity } = increment;
  const { table, level, command } = context;
  const text = table.items.get(key)?.value;
  const current = Number(text ?? 0);
  const refuse = (code: KvProblem['code'], problem: string): Step => ({
    type: 'refused',
    problem: { code, message: `the value of ${quote(key)} ${problem}` },
  });
  if (text !== undefined && (!Number.isSafeInteger(current) || String(current) !== text))
    return refuse('not-integer', 'is not a safe integer in canonical decimal');
  const result = current + by;
  if ((result > max && (by > 0 || level < TOUCH_LEVEL)) || (result < min && by < 0)) return { type: 'failed' };
  if (!Number.isSafeInteger(result)) return refuse('overflow', 'would leave the range of safe integers');
  // A transaction's TTL may be meant for another key, such as the marker of a retry beside a balance.
  const ttlMs = increment.ttlMs ?? (level < COUNTER_TTL_LEVEL ? command.ttlMs : undefined);
  const isKept = text !== undefined && (ttlMs === undefined || !needsDeadline(key, context));
  return { type: 'write', key, value: String(result), lifetime: isKept ? 'kept' : increment, result };
}

const TOUCH_SCHEMA = defineRequest('touch', { key }, { ttlMs, expiresAtMs });

export const TOUCH_LIFETIME_TEXT = 'touch needs "ttlMs" or "expiresAtMs"';

const touch: ChangeOperation<'touch'> = {
  level: TOUCH_LEVEL,
  kind: 'update',
  schema: TOUCH_SCHEMA,
  parse: (fields, level) =>
    hasLifetime(fields) ? parseTimedChange(fields, level) : rejectCommand(TOUCH_LIFETIME_TEXT),
  listAccesses: listKeyWrite,
  setsDeadlines: true,
  // The first deadline of a key takes memory.
  mayGrow: () => true,
  apply(command, context) {
    transactAlone(command, context);
    const item = context.table.items.get(command.key);
    return { ok: true, found: item !== undefined, expiresAtMs: item?.deadline?.atMs };
  },
  getNewValue: () => null,
  describe: (touch) => `touch ${quote(touch.key)}${formatLifetime(touch)}`,
  words: 'for until',
  noChangeReason: 'the key did not exist, or had a lease',
  change: {
    schema: TOUCH_SCHEMA,
    findProblem: (fields) =>
      hasOnlyFields(fields, ['op', 'key', 'ttlMs', 'expiresAtMs']) && typeof fields.key === 'string'
        ? findDeadlineProblem(fields)
        : 'touch takes a text "key", and "ttlMs" or "expiresAtMs"',
    plan: (touch, { table, command }) => ({
      type: 'touch',
      key: touch.key,
      lifetime: hasLifetime(touch) ? touch : { ttlMs: command.ttlMs },
      result: Number(table.items.has(touch.key)),
    }),
  },
};

const DELETE_PREFIX_SCHEMA = defineRequest('deletePrefix', { prefix: key });

const deletePrefix: ChangeOperation<'deletePrefix'> = {
  level: DEADLINE_LEVEL,
  kind: 'delete',
  schema: DELETE_PREFIX_SCHEMA,
  parse: parseChange,
  listAccesses: ({ prefix }) => [{ mode: 'write', type: 'prefix', name: prefix }],
  mayGrow: () => false,
  apply(command, context) {
    const response = transactAlone(command, context);
    if (!response.ok) return response;
    return { ok: true, deleted: response.applied ? Number(response.results?.[0]) : 0, index: context.index };
  },
  getNewValue: () => null,
  describe: ({ prefix }) => `delete prefix ${quote(prefix)}`,
  words: 'delete prefix',
  label: 'delete',
  change: {
    schema: DELETE_PREFIX_SCHEMA,
    findProblem: (fields) =>
      hasOnlyFields(fields, ['op', 'prefix']) && typeof fields.prefix === 'string' && fields.prefix !== ''
        ? undefined
        : 'deletePrefix takes a text "prefix" that is not empty, and nothing else',
    plan({ prefix }, context) {
      const unspared = context.table.listKeys(prefix).filter((key) => !isSparedKey(key, prefix));
      const keys = [...unspared.take(Math.max(0, context.deletionsLeft + 1))];
      context.deletionsLeft -= keys.length;
      if (context.deletionsLeft >= 0) return { type: 'delete', keys, result: keys.length };
      const message = `one command deletes at most ${TRANSACTION_ITEMS_MAX} keys`;
      return { type: 'refused', problem: { code: 'too-many-keys', message } };
    },
  },
};

/** A replicated error message lists these in this order, so add new ones at the end. */
export const CHANGES: { readonly [Op in Write['op']]: ChangeOperation<Op> } = {
  put,
  delete: remove,
  increment,
  deletePrefix,
  touch,
};

export function getChangeOperation({ op }: Write): ChangeOperation<Write['op'], Write> {
  return CHANGES[op] as ChangeOperation<Write['op'], Write>;
}

export function planChange(change: Write, context: PlanContext): Step {
  return getChangeOperation(change).change.plan(change, context);
}

/** Parses a change by the rules from `DEADLINE_LEVEL` on. */
export function parseChange(fields: CommandFields, level: number): ParseResult<Write> {
  const change = fields as unknown as Write;
  const isEnabled = (op: unknown) =>
    typeof op === 'string' && Object.hasOwn(CHANGES, op) && CHANGES[op as Write['op']].level <= level;
  const describeOps = () =>
    Object.keys(CHANGES)
      .filter(isEnabled)
      .join(', ')
      .replace(/, (\w+)$/, ' or $1');
  const problem =
    findTtlProblem('a change', fields, level) ??
    (isEnabled(fields.op)
      ? getChangeOperation(change).change.findProblem(fields, level)
      : `the "op" of a change is ${describeOps()}`);
  return problem === undefined ? { ok: true, command: change } : rejectCommand(problem);
}

/** Parses a change of one key that is a command of its own, and so can have a `startMs`. */
function parseTimedChange({ startMs, ...fields }: CommandFields, level: number): ParseResult<KvCommand> {
  const parsed = parseChange(fields, level);
  if (!parsed.ok) return parsed;
  return isValidStart(startMs)
    ? validateKey(Object.assign(parsed.command as Increment | Touch, { startMs }))
    : rejectCommand(START_TEXT);
}

function transactAlone(change: Write & TtlStart, context: ApplyContext): ReturnType<typeof transact> {
  return transact({ op: 'txn', conditions: [], changes: [change], startMs: change.startMs }, context, planChange);
}

function formatLifetime({ ttlMs, expiresAtMs, keepTtl }: KeyLifetime): string {
  const ttl = ttlMs === undefined ? '' : ` for ${ttlMs / 1_000} s`;
  return `${expiresAtMs === undefined ? ttl : ` until ${formatUtcTime(expiresAtMs)}`}${keepTtl ? ' keeping its TTL' : ''}`;
}
