// Sums the keys under a prefix by their next segment, in steps that are short enough not to delay writes.

import { LIST_BYTES_MAX, USAGE_KEYS_MAX } from '../../../lib/limits.ts';
import {
  type CommandFields,
  hasOnlyFields,
  isIntegerInRange,
  type ParseResult,
  rejectCommand,
} from '../command-fields.ts';
import type { ItemTable } from '../item-table.ts';
import type { KvResponse, UsageRequest, UsageRow } from '../protocol.ts';
import { defineInteger, defineRequest, text } from '../schema-builders.ts';
import { listPrefixRead, type Query } from './operation.ts';

export const usage: Query<'usage'> = {
  level: 0,
  kind: 'query',
  schema: defineRequest('usage', {}, { prefix: text, after: text, minBytes: defineInteger(0) }),
  listAccesses: listPrefixRead,
};

export function parseUsage(fields: CommandFields): ParseResult<UsageRequest> {
  const { prefix = '', after = '', minBytes = 0 } = fields;
  return hasOnlyFields(fields, ['op', 'prefix', 'after', 'minBytes']) &&
    typeof prefix === 'string' &&
    typeof after === 'string' &&
    isIntegerInRange(minBytes, 0)
    ? { ok: true, command: { op: 'usage', prefix, after, minBytes } }
    : rejectCommand('usage takes an optional text "prefix", text "after" and integer "minBytes"');
}

export function measureUsage(table: ItemTable, { prefix, after, minBytes }: UsageRequest): KvResponse<'usage'> {
  const rows: UsageRow[] = [];
  const total = { rows: 0, keys: 0, bytes: 0, expiring: 0 };
  let row: { -readonly [Field in keyof UsageRow]: UsageRow[Field] } | undefined;
  let [lastKey, keysLength] = [after, 0];
  for (const key of table.listKeys(prefix, after)) {
    const item = table.items.get(key);
    if (key === after || item === undefined) continue;
    if (total.keys === USAGE_KEYS_MAX || keysLength > LIST_BYTES_MAX) return { ok: true, rows, total, next: lastKey };
    if (row === undefined || row.isKey || !key.startsWith(row.name)) {
      if (row !== undefined && rows.length > 1 && row.bytes < minBytes) rows.pop();
      const end = findSegmentEnd(key, prefix.length);
      row = { name: key.slice(0, end), isKey: end === undefined, keys: 0, bytes: 0, expiring: 0 };
      if (row.isKey && item.deadline) row.expiresAtMs = item.deadline.atMs;
      rows.push(row);
      total.rows++;
    }
    const expiring = item.deadline !== undefined || table.leases.leaseOf(key) !== undefined ? 1 : 0;
    row.keys++;
    row.bytes += item.bytes;
    row.expiring += expiring;
    total.keys++;
    total.bytes += item.bytes;
    total.expiring += expiring;
    keysLength += key.length;
    lastKey = key;
  }
  return { ok: true, rows, total };
}

/** Returns the position after the first separator from `start` on. */
function findSegmentEnd(key: string, start: number): number | undefined {
  for (let i = start; i < key.length; i++) if (key[i] === '/' || key[i] === ':') return i + 1;
  return undefined;
}
