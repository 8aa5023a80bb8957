// Reads one page of a list. Each later page of a query also corrects the earlier ones, so together they are one state.

import { LIST_BYTES_MAX } from '../../lib/limits.ts';
import { type LogIndex, logIndex } from '../../raft/model/brands.ts';
import { describeItem, type ItemTable } from './item-table.ts';
import type { KvHistory } from './kv-history.ts';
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
  let from: LogIndex | undefined = logIndex(Math.min(since, index) + 1);
  if (since > index || (from < history.oldestIndex && !history.isCompleteFor(from, selector)))
    return { ok: true, items: [], more: true, index, changed: null };
  const changed = new Map<string, KvListChange>();
  let totalBytes = 0;
  while (from !== undefined) {
    // The reader must catch up before it gets more keys.
    if (totalBytes > LIST_BYTES_MAX)
      return { ok: true, items: [], more: true, index: from - 1, changed: [...changed.values()] };
    const page = history.read(from, selector);
    for (const { key, index: changeIndex } of page.changes) {
      const item = table.items.get(key);
      const isSuperseded = item !== undefined && item.index !== changeIndex;
      if (after === null || key > after || isSuperseded) continue;
      const change = item ? describeItem(item, table.leases, true) : { key, value: null };
      changed.set(key, change);
      totalBytes += countBytes(change);
    }
    from = page.next;
  }
  return { ...readPage(table, request, true), index, changed: [...changed.values()] };
}

function countBytes({ key, value }: KvListChange): number {
  return Buffer.byteLength(key) + Buffer.byteLength(value ?? '');
}
