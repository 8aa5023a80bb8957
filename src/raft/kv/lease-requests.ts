import { assertNever } from '../../lib/assert.ts';
import { LIST_LOCKS_MAX } from '../../lib/limits.ts';
import { pluralize } from '../../lib/text/counted.ts';
import { toRejectionResponse } from './command-fields.ts';
import type { AppliedEntry, LeaseTable } from './lease-table.ts';
import type { KvAnswer, KvRefusal, LeaseCommand, LeaseQuery, LockCommand } from './protocol.ts';

/** Applies a lease command and returns its response. Calls `deleteKey` for each key of a released or expired lease. */
export function applyLeaseCommand(
  table: LeaseTable,
  command: LeaseCommand,
  entry: AppliedEntry,
  deleteKey: (key: string) => void,
): KvAnswer<LeaseCommand['op']> | KvRefusal {
  if (command.op === 'lock') return applyLockCommand(table, command, entry);
  if (command.op === 'grant') {
    table.begin({ ttlMs: command.ttlMs }, entry);
    return { ok: true, lease: entry.index };
  }
  const lease = table.leases.get(command.lease);
  if (lease === undefined || (command.lock !== undefined && command.lock !== lease.claim?.lock))
    return { ok: true, found: false };
  for (const key of table.end(lease, entry)) deleteKey(key);
  return { ok: true, found: true };
}

export function answerLeaseQuery(table: LeaseTable, query: LeaseQuery): KvAnswer<LeaseQuery['op']> {
  switch (query.op) {
    case 'renew':
      return {
        ok: true,
        ended: query.leases.filter((id) => !table.leases.has(id)),
        times: query.leases.map((id) => table.times(id)),
      };
    case 'lease': {
      const { lease: id } = query;
      return {
        ok: true,
        found: table.leases.has(id),
        holder: table.holder(id),
        beganMs: table.times(id).beganMs,
      };
    }
    case 'locks': {
      const locks = table.locks(LIST_LOCKS_MAX + 1, query.prefix, query.after);
      return { ok: true, locks: locks.slice(0, LIST_LOCKS_MAX), more: locks.length > LIST_LOCKS_MAX };
    }
    default:
      return assertNever(query, 'operation');
  }
}

function applyLockCommand(
  table: LeaseTable,
  { lock, owner, slots, ttlMs, wait }: LockCommand,
  entry: AppliedEntry,
): KvAnswer<'lock'> | KvRefusal {
  const existing = table.lock(lock);
  // The current holders rely on the number of slots that they requested.
  if (existing !== undefined && existing.slots !== slots) {
    const message = `the lock ${JSON.stringify(lock)} is held with ${pluralize(existing.slots, 'slot')}, not ${slots}`;
    return toRejectionResponse({ code: 'other-slots', message });
  }
  const isTaken = existing?.holders.length === slots;
  if (isTaken && !wait) return { ok: true, taken: existing };
  table.begin({ ttlMs, claim: { lock, owner, slots } }, entry);
  return {
    ok: true,
    lease: entry.index,
    ...(isTaken ? { taken: existing } : { holder: table.holder(entry.index) }),
  };
}
