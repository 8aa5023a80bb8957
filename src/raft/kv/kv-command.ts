import { encodeUtf8, startsWith, tryDecodeUtf8 } from '../../lib/bytes.ts';
import { LIST_ITEMS_MAX } from '../../lib/limits.ts';
import { LEASE_LEVEL, LEVEL_MAX } from '../model/level.ts';
import { bad, badKey, type Fields, hasOnly, type Parsed } from './command-fields.ts';
import { parseLeaseCommand, parseLeaseQuery } from './lease-command.ts';
import type { KvCommand, LeaseQuery } from './protocol.ts';
import { parseTxn } from './txn-command.ts';

export type ParsedKvCommand = Parsed<KvCommand>;

/** The level of the first release that knows `replace`. */
const REPLACE_LEVEL = 1;

/** The operations that were added later, with their levels. */
const LEVELS: Readonly<Partial<Record<KvCommand['op'], number>>> = {
  replace: REPLACE_LEVEL,
  txn: LEASE_LEVEL,
  grant: LEASE_LEVEL,
  lock: LEASE_LEVEL,
  release: LEASE_LEVEL,
  expire: LEASE_LEVEL,
};

/** The response to another command, which must stay as it was at each level. */
function formsAt(level: number): string {
  const added = Object.entries(LEVELS).flatMap(([op, needed]) => (level < needed ? [] : `, ${op}`));
  return (
    'expected "put KEY VALUE", "get KEY", "delete KEY", or JSON such as {"op":"put","key":"k","value":"v"} ' +
    `with op put, get, delete, cas${added.join('')} or list`
  );
}

/** The level without which a command is refused. */
export function neededLevelOf(bytes: Uint8Array): number {
  if (bytes[0] !== BRACE || startsWith(bytes, PUT_HEAD)) return 0;
  const parsed = parseKvCommand(bytes);
  return parsed.ok ? (LEVELS[parsed.command.op] ?? 0) : 0;
}

const TYPED_PUT_HEAD = encodeUtf8('put ');

/** True only for commands that are a put or invalid. No operation on leases takes a "key", so a second "op" changes nothing. */
export function isPut(bytes: Uint8Array): boolean {
  return startsWith(bytes, PUT_HEAD) || startsWith(bytes, TYPED_PUT_HEAD);
}

const GET_HEAD = encodeUtf8('{"op":"get",');

/** A query about leases or locks; undefined for any other. These are never in the log, so they have no level. */
export function leaseQueryIn(bytes: Uint8Array): Parsed<LeaseQuery> | undefined {
  const text = startsWith(bytes, GET_HEAD) ? undefined : tryDecodeUtf8(bytes);
  if (text === undefined || !JSON_START.test(text)) return undefined;
  const fields = fieldsIn(text);
  return fields && parseLeaseQuery(fields);
}

/**
 * Parses a command by the rules of a level, either JSON or the short form that people type. Never throws, and gives the same
 * result on every node.
 */
export function parseKvCommand(bytes: Uint8Array, level = LEVEL_MAX): ParsedKvCommand {
  const put = bytes.length <= SHORT_BYTES_MAX ? plainPut(bytes) : undefined;
  if (put !== undefined) return withKey(put);
  const text = tryDecodeUtf8(bytes);
  if (text === undefined) return bad('the command is not UTF-8');
  if (!JSON_START.test(text)) return parseTyped(text, level);
  const fields = fieldsIn(text);
  return fields === undefined
    ? bad('the command begins with { but is not valid JSON')
    : parseFields(fields, level);
}

const JSON_START = /^\s*\{/;

/** Above this, `JSON.parse` is faster than `plainPut`. */
const SHORT_BYTES_MAX = 512;

const BRACE = 0x7b;
const PUT_HEAD = encodeUtf8('{"op":"put","key":"');
const PUT_MIDDLE = encodeUtf8('","value":"');
const PUT_TAIL = encodeUtf8('"}');

/**
 * The command if it is a put as `JSON.stringify` writes it, in ASCII and without escapes. These are by far the most
 * frequent ones, and each node parses each of them, which takes half as long this way.
 */
function plainPut(bytes: Uint8Array): Extract<KvCommand, { op: 'put' }> | undefined {
  if (!startsWith(bytes, PUT_HEAD)) return undefined;
  const keyEnd = plainEnd(bytes, PUT_HEAD.length);
  if (!startsWith(bytes, PUT_MIDDLE, keyEnd)) return undefined;
  const valueAt = keyEnd + PUT_MIDDLE.length;
  const valueEnd = plainEnd(bytes, valueAt);
  if (!startsWith(bytes, PUT_TAIL, valueEnd) || bytes.length !== valueEnd + PUT_TAIL.length) return undefined;
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  return {
    op: 'put',
    key: text.toString('latin1', PUT_HEAD.length, keyEnd),
    value: text.toString('latin1', valueAt, valueEnd),
  };
}

/** The position of the first byte from `at` on that does not stand for itself in a JSON text. */
function plainEnd(bytes: Uint8Array, at: number): number {
  for (let end = at; ; end++) {
    const byte = bytes[end];
    if (byte === undefined || byte < 0x20 || byte > 0x7e || byte === 0x22 || byte === 0x5c) return end;
  }
}

/** A slice keeps its whole string in memory, and a key outlives its first value. So the key of a longer command is copied. */
const SLICED_LENGTH_MAX = 256;

function copyText(text: string): string {
  return Buffer.from(text).toString();
}

/** Ignores one line break at the end, which tools such as `echo` add. */
function parseTyped(text: string, level: number): ParsedKvCommand {
  const match = /^(put|get|delete) (\S+)/.exec(text);
  if (match === null) return bad(formsAt(level));
  const [head, op, key = ''] = match;
  const rest = withoutLineBreak(text.slice(head.length));
  if (op === 'put' && rest.startsWith(' '))
    return withKey({ op, key: text.length > SLICED_LENGTH_MAX ? copyText(key) : key, value: rest.slice(1) });
  if ((op === 'get' || op === 'delete') && rest === '') return withKey({ op, key });
  return bad(formsAt(level));
}

/** Not a regular expression: on a long value it would try a match at every position. */
function withoutLineBreak(text: string): string {
  if (text.endsWith('\r\n')) return text.slice(0, -2);
  return text.endsWith('\n') ? text.slice(0, -1) : text;
}

function fieldsIn(text: string): Fields | undefined {
  try {
    return JSON.parse(text);
  } catch {
    // Invalid JSON is an ordinary result here.
    return undefined;
  }
}

function parseFields(fields: Fields, level: number): ParsedKvCommand {
  const op = fields.op;
  const key = fields.key;
  const value = fields.value;
  switch (op) {
    case 'put':
      if (!hasOnly(fields, ['op', 'key', 'value']) || typeof key !== 'string' || typeof value !== 'string') {
        return bad('put takes a text "key" and a text "value", and nothing else');
      }
      return withKey({ op, key, value });
    case 'get':
    case 'delete':
      if (!hasOnly(fields, ['op', 'key']) || typeof key !== 'string') {
        return bad(`${op} takes a text "key", and nothing else`);
      }
      return withKey({ op, key });
    case 'cas':
      return parseCas(fields, key, value);
    case 'list':
      return parseList(fields);
    case 'replace':
      return level < REPLACE_LEVEL ? bad(formsAt(level)) : parseReplace(fields, key, value);
    default:
      if (level < LEASE_LEVEL) return bad(formsAt(level));
      return op === 'txn' ? parseTxn(fields) : (parseLeaseCommand(fields) ?? bad(formsAt(level)));
  }
}

function parseCas(fields: Fields, key: unknown, value: unknown): ParsedKvCommand {
  const expect = fields.expect;
  const isComplete = typeof key === 'string' && typeof value === 'string';
  if (
    !hasOnly(fields, ['op', 'key', 'expect', 'value']) ||
    !isComplete ||
    (typeof expect !== 'string' && expect !== null)
  ) {
    return bad('cas takes a text "key", "expect" (a text, or null for an absent key) and a text "value"');
  }
  return withKey({ op: 'cas', key, expect, value });
}

function parseReplace(fields: Fields, key: unknown, value: unknown): ParsedKvCommand {
  const index = fields.index;
  const isComplete = typeof key === 'string' && (typeof value === 'string' || value === null);
  const isIndex = index === null || (Number.isSafeInteger(index) && Number(index) > 0);
  if (!hasOnly(fields, ['op', 'key', 'index', 'value']) || !isComplete || !isIndex)
    return bad(
      'replace takes a text "key", "index" (of the item, or null for any) and "value" (a text, or null to delete it)',
    );
  return withKey({ op: 'replace', key, index: index === null ? null : Number(index), value });
}

function parseList(fields: Fields): ParsedKvCommand {
  const prefix = fields.prefix ?? '';
  const limit = fields.limit ?? LIST_ITEMS_MAX;
  const after = fields.after ?? null;
  if (
    !hasOnly(fields, ['op', 'prefix', 'limit', 'after']) ||
    typeof prefix !== 'string' ||
    typeof limit !== 'number' ||
    !Number.isInteger(limit) ||
    limit < 1 ||
    (typeof after !== 'string' && after !== null)
  ) {
    return bad('list takes an optional text "prefix", positive integer "limit" and text "after"');
  }
  return { ok: true, command: { op: 'list', prefix, limit: Math.min(limit, LIST_ITEMS_MAX), after } };
}

function withKey(command: Extract<KvCommand, { key: string }>): ParsedKvCommand {
  return badKey(command.key) ?? { ok: true, command };
}
