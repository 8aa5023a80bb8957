import { LIST_ITEMS_MAX } from '../lib/limits.ts';
import { getField } from '../net/http/json.ts';
import type { ListOptions, QueryOptions, RaftClient } from './client-types.ts';
import { createNotKvStoreError, parseKvResponse } from './kv-response.ts';

export interface KvListItem {
  readonly key: string;
  readonly value: string;
  /** The index of the log entry that set the value. */
  readonly index: number;
  /** The id of the lease to which the key is attached, if any. */
  readonly lease?: number;
}

interface ListRequest extends QueryOptions, ListOptions {
  readonly prefix: string;
}

/** Yields the items whose keys start with `prefix`, in key order, fetching one page at a time. */
export async function* listKvItems(
  client: Pick<RaftClient, 'query'>,
  { prefix, limit = Number.POSITIVE_INFINITY, ...options }: ListRequest,
): AsyncGenerator<KvListItem, void> {
  let lastKey: string | undefined;
  for (let remaining = limit; remaining > 0; ) {
    const query = { op: 'list', prefix, after: lastKey, limit: Math.min(remaining, LIST_ITEMS_MAX) };
    const page = parseKvResponse(await client.query(JSON.stringify(query), { ...options, machine: 'kv' }));
    const items = getField(page, 'items');
    if (!Array.isArray(items)) throw createNotKvStoreError();
    yield* items;
    remaining -= items.length;
    lastKey = items.at(-1)?.key;
    if (getField(page, 'more') !== true || lastKey === undefined) return;
  }
}
