// Finds the items in exports of raft, etcd and Consul, detects their format, and checks that none is missing.

import { createUsageError, type RaftError } from '../../lib/errors.ts';
import { isRecord, isShallowJson, type JsonObject } from '../../lib/json.ts';
import { measureMapGrowth, reserveHeap } from '../../lib/sys/heap-guard.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { getField } from '../../net/http/json.ts';

export const FORMATS = {
  raft: { encoding: 'keys and values are text', command: 'raft kv list --json' },
  etcd: { encoding: 'keys and values are base64', command: 'etcdctl get --prefix PREFIX -w json' },
  consul: { encoding: 'values are base64', command: 'consul kv export' },
} as const;

export type Format = keyof typeof FORMATS;

export const STATE_COMMAND = 'raft log state --json --secrets';

const QUOTED_COMMANDS = Object.values(FORMATS).map(({ command }) => `"${command}"`);
export const EXPORT_SUGGESTION = `Pass the complete output of ${QUOTED_COMMANDS.join(', ')} or "${STATE_COMMAND}".`;

const CHANGE_TYPES: readonly unknown[] = ['put', 'delete', 'heartbeat'];

export interface ReadOptions {
  readonly format?: Format | undefined;
  readonly isForced?: boolean | undefined;
}

export interface ExportedItem {
  readonly key: string;
  readonly fields: JsonObject;
  readonly format: Format;
  /** Whether it counts as text only because nothing shows another format. */
  readonly isGuessed: boolean;
  readonly isFromState: boolean;
}

export function createImportError(problem: string, ...suggestions: string[]): RaftError {
  return createUsageError(`${problem}. Nothing was imported.`, suggestions);
}

/** Adds to `warnings` what cannot be checked. Errors: `usage`, also after the last item. */
export function* listItems(
  documents: Iterable<unknown>,
  options: ReadOptions,
  warnings: Set<string>,
): Generator<ExportedItem> {
  let state: { readonly expected: number; found: number } | undefined;
  const checkCount = () => {
    if (state === undefined || state.found === state.expected) return;
    const problem = `The state's header counts ${pluralize(state.expected, 'item')}, but the input has ${state.found}`;
    throw createImportError(problem, `Pass the complete output of "${STATE_COMMAND}". To select keys, add --prefix.`);
  };
  let position = 0;
  for (const [record, implied] of listRecords(documents, options)) {
    if (isRecord(record) && record.type === 'state' && !('key' in record)) {
      checkCount();
      state = { expected: parseStateHeader(record, warnings), found: 0 };
      continue;
    }
    if (isRecord(record) && isChange(record)) throw createChangeListError(position + 1);
    const item = parseItem(isRecord(record) ? record : {}, implied, options);
    position++;
    if (item === undefined) throw createNotAnItemError(record, position);
    if (item.isFromState) {
      if (state !== undefined) state.found++;
      else warnings.add('The state has no header, so it may be incomplete or uncommitted.');
    }
    reserveHeap(
      'The import',
      measureMapGrowth(position - 1) + (typeof item.fields.value === 'string' ? item.fields.value.length / 2 : 0),
    );
    yield item;
  }
  checkCount();
}

/** Yields each record with the format that its place implies. Consul reads `null` as an empty array. */
function* listRecords(documents: Iterable<unknown>, { isForced }: ReadOptions): Generator<readonly [unknown, Format]> {
  for (const document of documents) {
    if (Array.isArray(document)) for (const item of document) yield [item, 'raft'];
    else if (isRecord(document) && !('key' in document) && ('header' in document || 'kvs' in document))
      for (const item of listEtcdItems(document, isForced)) yield [item, 'etcd'];
    else if (document !== null) yield [document, 'raft'];
  }
}

function listEtcdItems({ kvs, more, count }: JsonObject, isForced = false): readonly unknown[] {
  const items = [kvs ?? []].flat();
  if (isForced) return items;
  const createError = (problem: string, flag: string) =>
    createImportError(
      `The etcd export ${problem}`,
      `Export again without ${flag}, or add --force to import it as it is.`,
    );
  if (more === true) throw createError('is incomplete ("more": true)', '--limit');
  if (items.length === 0 && Number(count) > 0) throw createError('has a count but no keys', '--count-only');
  // etcd omits empty values, so these look the same as values that were left out.
  if (items.length > 0 && items.every((item) => getField(item, 'value') === undefined))
    throw createError('has no values', '--keys-only');
  return items;
}

/** Returns the number of items that must follow. */
function parseStateHeader(header: JsonObject, warnings: Set<string>): number {
  const { items, index, committedThrough, knownCommitted, unconfirmed } = header;
  if (typeof items !== 'number')
    throw createImportError(
      `The state's header has no count of "items"`,
      `Run "${STATE_COMMAND}" with this release, without --machine.`,
    );
  if (knownCommitted === false)
    throw createImportError(
      `The state at index ${index} is not known to be committed`,
      `Run "${STATE_COMMAND}" with --at ${committedThrough}, or with --server.`,
    );
  if (knownCommitted === undefined && Number(index) > Number(committedThrough))
    warnings.add('The log does not record whether this state was committed.');
  if (unconfirmed === true) warnings.add('The state is unconfirmed: its source may be damaged.');
  return items;
}

function parseItem(record: JsonObject, implied: Format, options: ReadOptions): ExportedItem | undefined {
  const isFromState = record.type === 'item';
  const known = options.format ?? (isFromState ? 'raft' : detectFormat(record));
  const format = known ?? implied;
  // Consul reads field names in any case, and its HTTP API capitalizes them.
  const fields =
    format === 'consul' || (known !== undefined && !('key' in record))
      ? Object.fromEntries(Object.entries(record).map(([name, value]) => [name.toLowerCase(), value]))
      : record;
  const isGuessed = known === undefined && implied !== 'etcd';
  return typeof fields.key === 'string' ? { key: fields.key, fields, format, isGuessed, isFromState } : undefined;
}

/** Goes by the item's own fields, which survive when jq or PowerShell regroups the items. */
function detectFormat(item: JsonObject): Format | undefined {
  if ('mod_revision' in item) return 'etcd';
  if (typeof item.flags === 'number' || ('Flags' in item && 'Key' in item)) return 'consul';
  return 'index' in item ? 'raft' : undefined;
}

/** Each of our changes has an index, and beside it a field that no exported key has. `Events` is etcd's watch. */
function isChange(record: JsonObject): boolean {
  const hasChangeField = 'op' in record || 'term' in record || CHANGE_TYPES.includes(record.type);
  return 'Events' in record || ('index' in record && hasChangeField);
}

/** Importing the changes would miss their transactions, expiries and deadlines. */
function createChangeListError(position: number): RaftError {
  return createImportError(
    `Item ${position} is a change, as from "raft log export" or "raft kv watch", and not a key of a state`,
    `To get the keys that a log leads to: ${STATE_COMMAND}`,
  );
}

function createNotAnItemError(record: unknown, position: number): RaftError {
  const createError = (cause: string, ...suggestions: string[]) =>
    createImportError(`Item ${position} is not an exported key: ${cause}`, EXPORT_SUGGESTION, ...suggestions);
  if (!isRecord(record)) return createError('it is not a JSON object');
  if (isRecord(record.error) && isShallowJson(record.error))
    return createError(`the export failed with ${JSON.stringify(record.error.message ?? record.error)}`);
  if ('Key' in record)
    return createError('its fields are capitalized', 'If it comes from Consul, add --format consul.');
  if (Array.isArray(record.items)) return createError('it is one page of an HTTP listing');
  return createError(
    'it has no string named "key"',
    `To convert an object that maps keys to values: jq 'to_entries[] | .value |= tostring' FILE`,
  );
}
