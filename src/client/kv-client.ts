import { createUsageError } from '../lib/errors.ts';
import { readInteger, readKeyTtlMs } from '../lib/number-option.ts';
import { CALL_OPTIONS, checkCall, READ_OPTIONS } from '../lib/sys/known-options.ts';
import type { KvListItem } from '../machines/kv/protocol.ts';
import { applyTransaction } from './apply-transaction.ts';
import { BatchWriter } from './batch-writer.ts';
import type {
  CallOptions,
  Counter,
  DeletePrefixOptions,
  IncrementOptions,
  Item,
  KeyValueCalls,
  ListOptions,
  PutOptions,
  QueryOptions,
  ReadOptions,
  TouchOptions,
} from './client-types.ts';
import { Coordinator } from './coordination/coordinator.ts';
import type { KvCallOptions } from './coordination/kv-connection.ts';
import { listKvItems, readKvListing } from './kv-list.ts';
import { countKeys } from './kv-usage.ts';
import { ADVICE, OPTION_NAMES } from './option-names.ts';
import { requireStrings } from './wrong-types.ts';

export interface IndexedValues {
  readonly values: Map<string, string>;
  /** See `KvListing.index`. */
  readonly index: number;
}

/** Builds the calls for keys on top of `command` and `query`, for the HTTP client and `testStore`. */
export abstract class KvClient extends Coordinator implements KeyValueCalls {
  abstract override command(
    command: Uint8Array,
    options?: KvCallOptions,
  ): Promise<{ index: number; response: Uint8Array }>;
  abstract override query(query: Uint8Array | string, options?: QueryOptions & KvCallOptions): Promise<Uint8Array>;

  async get(key: string, options?: ReadOptions): Promise<string | undefined> {
    checkCall('get', arguments, 1, READ_OPTIONS, ADVICE.get);
    const response = await this.track(this.send('get', requireStrings({ key }), options));
    return response.found ? response.value : undefined;
  }

  async getItem(key: string, options?: ReadOptions): Promise<Item | undefined> {
    checkCall('getItem', arguments, 1, READ_OPTIONS, ADVICE.get);
    const response = await this.track(this.send('get', requireStrings({ key }), options));
    return response.found ? toItem(response) : undefined;
  }

  async put(key: string, value: string, options?: PutOptions): Promise<{ readonly index: number }> {
    checkCall('put', arguments, 2, OPTION_NAMES.put, ADVICE.put);
    const item = requireStrings({ key, value });
    if (options == null) return { index: (await this.track(this.send('put', item))).index };
    const { ttlMs, expiresAtMs, keepTtl, lease, conditions, ...call } = options;
    if ([ttlMs ?? undefined, expiresAtMs, keepTtl, lease, conditions].every((each) => each === undefined))
      return { index: (await this.track(this.send('put', item, call))).index };
    if (expiresAtMs !== undefined && (ttlMs ?? lease) !== undefined)
      throw createUsageError('Give only one of expiresAtMs, ttlMs and lease.');
    const changes = [{ op: 'put', ...item, expiresAtMs, keepTtl: keepTtl || undefined }] as const;
    return await applyTransaction(this, { changes, conditions: conditions ?? [], ttlMs, lease }, call);
  }

  async touch(key: string, options: TouchOptions): Promise<boolean> {
    checkCall('touch', arguments, 1, OPTION_NAMES.touch, ADVICE.touch);
    const { ttlMs, expiresAtMs, ...call } = options ?? {};
    const fields = { ...requireStrings({ key }), ttlMs: readKeyTtlMs(ttlMs), expiresAtMs };
    if ((fields.ttlMs ?? expiresAtMs) === undefined)
      throw createUsageError(`touch needs a new deadline. ${ADVICE.touch}`);
    return (await this.track(this.send('touch', fields, call))).found;
  }

  increment(
    key: string,
    by?: number,
    options?: IncrementOptions & { readonly max?: undefined; readonly min?: undefined },
  ): Promise<number>;
  increment(key: string, by: number, options: IncrementOptions): Promise<number | undefined>;
  async increment(key: string, by: number = 1, options?: IncrementOptions): Promise<number | undefined> {
    checkCall('increment', arguments, 2, OPTION_NAMES.increment, ADVICE.increment);
    const { incremented, count } = await this.#sendIncrement(key, by, options);
    return incremented ? count : undefined;
  }

  async incrementItem(key: string, by: number = 1, options?: IncrementOptions): Promise<Counter> {
    checkCall('incrementItem', arguments, 2, OPTION_NAMES.increment, ADVICE.increment);
    const { incremented, count, expiresAtMs } = await this.#sendIncrement(key, by, options, /* withDeadline */ true);
    return { incremented, count, ...(expiresAtMs && { expiresAtMs }) };
  }

  #sendIncrement(
    key: string,
    by: number,
    options: IncrementOptions | undefined,
    withDeadline?: true,
  ): Promise<Counter> {
    const { max, min, ttlMs, ...call } = options ?? {};
    if (![by, max, min].every((each) => each === undefined || Number.isSafeInteger(each)))
      throw createUsageError(`The amount, min and max must be safe integers. ${ADVICE.increment}`);
    const fields = { ...requireStrings({ key }), by, max, min, ttlMs: readKeyTtlMs(ttlMs), withDeadline };
    return this.track(this.send('increment', fields, call));
  }

  async delete(key: string, options?: CallOptions): Promise<boolean> {
    checkCall('delete', arguments, 1, CALL_OPTIONS, ADVICE.delete);
    return (await this.track(this.send('delete', requireStrings({ key }), options))).found;
  }

  async deletePrefix(prefix: string, options?: DeletePrefixOptions): Promise<number> {
    checkCall('deletePrefix', arguments, 1, [...CALL_OPTIONS, 'atomic']);
    if (prefix === '') throw createUsageError('The empty prefix selects all keys. Nothing was deleted.');
    const fields = requireStrings({ prefix });
    const { atomic, ...call } = options ?? {};
    if (atomic !== false) return (await this.track(this.send('deletePrefix', fields, call))).deleted;
    const writer = new BatchWriter({ verb: 'Deleted', suggestion: 'To finish, call deletePrefix again.', call });
    return await this.track(writer.deletePrefix(this, prefix));
  }

  async list(prefix = '', options?: ListOptions): Promise<Map<string, string>> {
    checkCall('list', arguments, 1, OPTION_NAMES.list);
    return (await this.listAtIndex(prefix, options)).values;
  }

  async *scan(prefix = '', options?: ReadOptions): AsyncIterable<Item & { readonly key: string }> {
    checkCall('scan', arguments, 1, READ_OPTIONS);
    for await (const item of listKvItems(this, { ...options, ...requireStrings({ prefix }) }))
      yield { key: item.key, ...toItem(item) };
  }

  async count(prefix = '', options?: ReadOptions): Promise<number> {
    checkCall('count', arguments, 1, READ_OPTIONS);
    return await this.track(countKeys(this, requireStrings({ prefix }).prefix, options));
  }

  async listAtIndex(prefix: string, options?: ListOptions): Promise<IndexedValues> {
    const limit = options?.limit === Number.POSITIVE_INFINITY ? undefined : readInteger('limit', options?.limit);
    const request = { ...options, ...requireStrings({ prefix }), limit };
    const { pages, index } = await this.track(readKvListing(this, request));
    const values = new Map<string, string>();
    for await (const page of pages) for (const { key, value } of page) values.set(key, value);
    return { values, index };
  }
}

function toItem({ value, index, expiresAtMs, lease }: Omit<KvListItem, 'key'>): Item {
  return { value, index, ...(expiresAtMs && { expiresAtMs }), ...(lease && { lease }) };
}
