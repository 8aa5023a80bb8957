import { RaftError } from '../lib/errors.ts';
import { LIST_ITEMS_MAX } from '../lib/limits.ts';
import { sleep } from '../lib/sys/sleep.ts';
import type { KvListItem, KvResponse } from '../machines/kv/protocol.ts';
import { getField } from '../net/http/json.ts';
import type { ListOptions, QueryOptions, RaftClient } from './client-types.ts';
import { createNotKvStoreError, parseKvResponse } from './kv-response.ts';

/** How often a list starts again because a node lacks the changes since the previous page. */
const LIST_ATTEMPTS_MAX = 3;

/** A stale read may reach a node that is behind the previous page. It is then repeated. */
const BEHIND_ATTEMPTS_MAX = 50;
const BEHIND_PAUSE_MS = 20;

interface ListRequest extends QueryOptions, ListOptions {
  readonly prefix: string;
}

type Reader = Pick<RaftClient, 'query'>;

export interface KvListing {
  /** In key order. */
  readonly items: readonly KvListItem[];
  /** The store had exactly these items at this log index. Undefined if a node of 0.13.0 has answered. */
  readonly index: number | undefined;
}

/** Yields the items whose keys start with `prefix`, in key order. Each page may be from a later state. */
export async function* listKvItems(
  client: Reader,
  { prefix, limit = Number.POSITIVE_INFINITY, ...options }: ListRequest,
): AsyncGenerator<KvListItem, void> {
  let after: string | undefined;
  for (let remaining = limit; remaining > 0; ) {
    const { items, more } = await fetchPage(client, { prefix, after, limit: remaining }, options);
    yield* items;
    remaining -= items.length;
    after = items.at(-1)?.key;
    if (!more || after === undefined) return;
  }
}

/** Reads the items whose keys start with `prefix`, as one state. Errors: `compacted`, and those of `query`. */
export async function readKvListing(client: Reader, request: ListRequest): Promise<KvListing> {
  for (let attempt = 0; attempt < LIST_ATTEMPTS_MAX; attempt++) {
    const listing = await tryReadListing(client, request);
    if (listing !== undefined) return listing;
  }
  throw new RaftError(
    'compacted',
    'The keys could not be read as one state: the node lacks the changes that were made between two pages.',
    { suggestions: ['Try again, or list a longer prefix.'] },
  );
}

async function tryReadListing(
  client: Reader,
  { prefix, limit = Number.POSITIVE_INFINITY, ...options }: ListRequest,
): Promise<KvListing | undefined> {
  if (limit <= 0) return { items: [], index: undefined };
  const first = await fetchPage(client, { prefix, limit }, options);
  let { index, more } = first;
  let after = first.items.at(-1)?.key;
  if (!more || after === undefined || first.items.length >= limit) return { items: first.items, index };
  const itemsByKey = new Map(first.items.map((item) => [item.key, item]));
  let isSorted = true;
  for (let isCatchingUp = false; more && (isCatchingUp || itemsByKey.size < limit); ) {
    const query = { prefix, after, limit: Math.max(1, limit - itemsByKey.size) };
    const page: KvResponse<'list'> = await fetchNextPage(client, query, index, options);
    if (page.changed === null) return undefined;
    for (const change of page.changed ?? []) {
      isSorted &&= change.value === null || itemsByKey.has(change.key);
      if (change.value === null) itemsByKey.delete(change.key);
      else itemsByKey.set(change.key, change);
    }
    for (const item of page.items) itemsByKey.set(item.key, item);
    isCatchingUp = page.items.length === 0;
    after = page.items.at(-1)?.key ?? after;
    index = page.changed && page.index;
    more = page.more;
  }
  const items = [...itemsByKey.values()];
  if (!isSorted) items.sort((a, b) => (a.key < b.key ? -1 : 1));
  return { items: items.slice(0, limit), index };
}

interface PageQuery {
  readonly prefix: string;
  readonly limit: number;
  readonly after?: string | undefined;
  readonly since?: number;
}

async function fetchNextPage(client: Reader, query: PageQuery, since: number | undefined, options: QueryOptions) {
  if (since === undefined) return await fetchPage(client, query, options);
  for (let attempt = 1; ; attempt++) {
    const page = await fetchPage(client, { ...query, since }, options).catch((error: unknown) => {
      // During a rolling upgrade, this page may reach a node of 0.13.0, which refuses `since`.
      if (error instanceof RaftError && error.code === 'machine-error') return fetchPage(client, query, options);
      throw error;
    });
    if ((page.index ?? since) >= since || attempt === BEHIND_ATTEMPTS_MAX) return page;
    await sleep(BEHIND_PAUSE_MS, options.signal);
  }
}

async function fetchPage(client: Reader, query: PageQuery, options: QueryOptions): Promise<KvResponse<'list'>> {
  const request = JSON.stringify({ op: 'list', ...query, limit: Math.min(query.limit, LIST_ITEMS_MAX) });
  const page = parseKvResponse(await client.query(request, { ...options, machine: 'kv' }));
  if (!Array.isArray(getField(page, 'items'))) throw createNotKvStoreError();
  return page as KvResponse<'list'>;
}
