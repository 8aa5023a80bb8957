// Turns exports of raft, etcd and Consul into puts that the store accepts.

import { tryDecodeUtf8 } from '../../lib/bytes.ts';
import { createUsageError, RaftError } from '../../lib/errors.ts';
import { isRecord, type JsonObject } from '../../lib/json.ts';
import { COMMAND_BYTES_MAX } from '../../lib/limits.ts';
import { getField } from '../../net/http/json.ts';
import { checkKeyLength } from '../../raft/kv/command-fields.ts';
import type { Write } from '../../raft/model/transaction.ts';
import { countChangeBytes } from './bulk-write.ts';

type Format = 'raft' | 'etcd' | 'consul';

const SHOWN_KEY_LENGTH_MAX = 200;

/** Also counts the items that have a lease (`skipped`) or Consul's flags (`flagged`). Errors: `usage`, `too-large`. */
export function planImport(documents: Iterable<unknown>, isForced = false) {
  const plan = { puts: new Map<string, Write>(), skipped: 0, duplicates: 0, flagged: 0 };
  for (const [item, implied] of listItems(documents, isForced)) {
    const format = isRecord(item) ? (detectFormat(item) ?? implied) : undefined;
    if (!isRecord(item) || typeof item.key !== 'string' || format === undefined)
      throw createUsageError(
        `Item ${plan.puts.size + plan.skipped + plan.duplicates + 1} is not an exported key. Nothing was imported.`,
        ['Pass the complete output of "raft kv list --json", "etcdctl get -w json" or "consul kv export".'],
      );
    // A 64-bit ID is rounded or quoted, but is never zero.
    if (Number(item.lease ?? 0) !== 0) {
      plan.skipped++;
      continue;
    }
    const put = buildPut(item.key, item.value, format);
    if (plan.puts.has(put.key)) plan.duplicates++;
    if (item.flags) plan.flagged++;
    plan.puts.set(put.key, put);
  }
  return plan;
}

/** Yields each item with the format that its place implies. An array implies none: its values may be base64 or text. */
function* listItems(documents: Iterable<unknown>, isForced: boolean): Generator<readonly [unknown, Format?]> {
  for (const document of documents) {
    if (Array.isArray(document)) for (const item of document) yield [item];
    else if (isRecord(document) && ('header' in document || 'kvs' in document))
      for (const item of listEtcdItems(document, isForced)) yield [item, 'etcd'];
    else yield [document, 'raft'];
  }
}

function listEtcdItems({ kvs, more, count }: JsonObject, isForced: boolean): readonly unknown[] {
  const items = [kvs ?? []].flat();
  if (isForced) return items;
  const createError = (problem: string, flag: string) =>
    createUsageError(`The etcd export ${problem}. Nothing was imported.`, [
      `Export again without ${flag}, or add --force to import it as it is.`,
    ]);
  if (more === true) throw createError('is incomplete ("more": true)', '--limit');
  if (items.length === 0 && Number(count) > 0) throw createError('has a count but no keys', '--count-only');
  // etcd omits empty values, so these look the same as values that were left out.
  if (items.length > 0 && items.every((item) => getField(item, 'value') === undefined))
    throw createError('has no values', '--keys-only');
  return items;
}

/** Goes by the item's own fields, which survive when jq or PowerShell regroups the items. */
function detectFormat(item: JsonObject): Format | undefined {
  if ('mod_revision' in item) return 'etcd';
  if ('flags' in item) return 'consul';
  return 'index' in item ? 'raft' : undefined;
}

function buildPut(exportedKey: string, exportedValue: unknown, format: Format): Write {
  const key = format === 'etcd' ? tryDecodeBase64Text(exportedKey) : exportedKey;
  if (key === undefined) throw createKeyError(exportedKey, 'it is not the base64 of UTF-8 text');
  const rejection = checkKeyLength(key);
  if (rejection?.ok === false) throw createKeyError(key, rejection.problem.message);
  const value = format === 'raft' ? exportedValue : tryDecodeBase64Text(exportedValue ?? '');
  if (typeof value !== 'string')
    throw createKeyError(key, `its value is not text (${format === 'raft' ? 'a JSON string' : 'UTF-8, in base64'})`);
  const put = { op: 'put', key, value } as const;
  const bytes = countChangeBytes(put);
  if (bytes <= COMMAND_BYTES_MAX) return put;
  const sizes = `${bytes} bytes as a JSON command, and the limit is ${COMMAND_BYTES_MAX}`;
  throw createKeyError(key, `its value is too large (${sizes})`, 'too-large');
}

function tryDecodeBase64Text(encoded: unknown): string | undefined {
  if (typeof encoded !== 'string') return undefined;
  const bytes = Buffer.from(encoded, 'base64');
  // `Buffer` silently drops what is not base64.
  return bytes.toString('base64') === encoded ? tryDecodeUtf8(bytes) : undefined;
}

function createKeyError(key: string, problem: string, code: 'usage' | 'too-large' = 'usage'): RaftError {
  const shown = key.length > SHOWN_KEY_LENGTH_MAX ? `${key.slice(0, SHOWN_KEY_LENGTH_MAX)}…` : key;
  return new RaftError(code, `Cannot import the key ${JSON.stringify(shown)}: ${problem}. Nothing was imported.`);
}
