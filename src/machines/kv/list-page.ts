// Reads one page of a list. Each later page of a query also corrects the earlier ones, so together they are one state.

import { LIST_BYTES_MAX } from '../../lib/limits.ts';
import { type LogIndex, logIndex } from '../../raft/model/brands.ts';
import type { ItemTable } from './item-table.ts';
import type { KvHistory } from './kv-history.ts';
import type { KvItem } from './kv-snapshot.ts';
import type { LeaseTable } from './lease-table.ts';
import type { KvListChange, KvListItem, KvResponse, ListRequest } from './protocol.ts';

export function readPage(table: ItemTable, request: ListRequest, showsLeaseTtl: boolean): KvResponse<'list'> {
  const { prefix, limit, after } = request;
  const items: KvListItem[] = [];
  let totalBytes = 0;
  for (const key of table.listKeys(prefix, after ?? prefix)) {
    const item = table.items.get(key);
    if (key === after || item === undefined) continue;
    totalBytes += countBytes(item);
    if (items.length === limit || (items.length > 0 && totalBytes > LIST_BYTES_MAX))
      return { ok: true, items, more: true };
    items.push(describeItem(item, table.leases, showsLeaseTtl));
  }
  return { ok: true, items, more: false };
}

/** `index` is that of the last applied entry. */
export function queryPage(
  table: ItemTable,
  history: KvHistory,
  request: ListRequest,
  index: number,
): KvResponse<'list'> {
  const { prefix, after, since } = request;
  if (since === undefined) return { ...readPage(table, request, true), index };
  const selector = { type: 'prefix', prefix } as const;
  const histories = [history, table.touches];
  const from = logIndex(Math.min(since, index) + 1);
  if (since > index || histories.some((each) => from < each.oldestIndex && !each.isCompleteFor(from, selector)))
    return { ok: true, items: [], more: true, index, changed: null };
  const corrections = new Map<string, KvListChange>();

  /** Returns the first index whose changes did not fit, if there is one. */
  function collectCorrections(source: KvHistory): number {
    let next: LogIndex | undefined = from;
    for (let totalBytes = 0; next !== undefined && totalBytes <= LIST_BYTES_MAX;) {
      const page = source.read(next, selector);
      for (const { key, index: changeIndex } of page.changes) {
        const item = table.items.get(key);
        const isSuperseded = item !== undefined && Math.max(item.index, item.deadline?.index ?? 0) !== changeIndex;
        if (after === null || key > after || isSuperseded) continue;
        const change = item ? describeItem(item, table.leases, true) : { key, value: null };
        corrections.set(key, change);
        totalBytes += countBytes(change);
      }
      next = page.next;
    }
    return next ?? Infinity;
  }

  const next = Math.min(...histories.map(collectCorrections));
  const changed = [...corrections.values()];
  // The reader must catch up before it gets more keys.
  if (Number.isFinite(next)) return { ok: true, items: [], more: true, index: next - 1, changed };
  const page = readPage(table, request, true);
  const last = page.more ? page.items.at(-1) : undefined;
  return { ...page, index, changed, remaining: last && table.countKeysAfter(last.key, prefix) };
}

function countBytes({ key, value }: KvListChange): number {
  return Buffer.byteLength(key) + Buffer.byteLength(value ?? '');
}

/** Returns an item as responses show it. With `showsLeaseTtl`, that includes a TTL from before `DEADLINE_LEVEL`. */
export function describeItem(
  { key, value, index, deadline }: KvItem,
  table: LeaseTable,
  showsLeaseTtl: boolean,
): KvListItem {
  if (deadline) return { key, value, index, expiresAtMs: deadline.atMs, ttlMs: deadline.ttlMs };
  const lease = table.leaseOf(key);
  const record = lease !== undefined && showsLeaseTtl ? table.leases.get(lease) : undefined;
  return record?.isForKeys ? { key, value, index, lease, ttlMs: record.ttlMs } : { key, value, index, lease };
}
