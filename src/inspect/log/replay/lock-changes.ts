import { formatLocalTime } from '../../../lib/sys/format-time.ts';
import type { LeaseTable } from '../../../machines/kv/lease-table.ts';
import type { LockHolder } from '../../../raft/model/lock.ts';

/** A change of the holder of one lock slot. An undefined holder means that the slot is free. */
export interface LockChange {
  readonly name: string;
  /** A lock may allow several holders at once; each occupies one slot, from 1. */
  readonly slot: number;
  readonly before: LockHolder | undefined;
  readonly after: LockHolder | undefined;
}

/** Detects how each entry of a replay changed the locks. */
export class LockChangeTracker {
  readonly #leaseTable: LeaseTable;
  readonly #holdersByLease = new Map<number, { readonly name: string; readonly holder: LockHolder }>();
  #lastTableHash: number;

  constructor(table: LeaseTable) {
    this.#leaseTable = table;
    this.#lastTableHash = table.hash;
    for (const { name, holders } of table.locks(table.lockCount))
      for (const holder of holders) this.#holdersByLease.set(holder.lease, { name, holder });
  }

  /** The current holders, each expressed as a change from a free slot to that holder. */
  get currentHolders(): readonly LockChange[] {
    return [...this.#holdersByLease.values()].map(({ name, holder }) => ({
      name,
      slot: holder.slot,
      before: undefined,
      after: holder,
    }));
  }

  /**
   * Call this after applying each entry. `getCommandLease` returns the lease id in the entry's command, if any. It is
   * a callback, so that a command is decoded only if a lease changed.
   */
  detectChange(index: number, getCommandLease: () => number | undefined): LockChange | undefined {
    const table = this.#leaseTable;
    if (table.hash === this.#lastTableHash) return undefined;
    this.#lastTableHash = table.hash;
    // A new lease's id and a new lock holder's fencing token are both the index of the entry that created them.
    const leaseId = getCommandLease() ?? index;
    const released = table.leases.has(leaseId) ? undefined : this.#holdersByLease.get(leaseId);
    // A lease's `claim` names the lock that the lease holds or waits for.
    const lockName = released?.name ?? table.leases.get(index)?.claim?.lock;
    if (lockName === undefined) return undefined;
    const before = released?.holder;
    const after = table.lock(lockName)?.holders.find(({ token }) => token === index);
    if (before !== undefined) this.#holdersByLease.delete(before.lease);
    if (after !== undefined) this.#holdersByLease.set(after.lease, { name: lockName, holder: after });
    const slot = (before ?? after)?.slot;
    return slot === undefined ? undefined : { name: lockName, slot, before, after };
  }
}

/** Formats a lock change like a key change: the slot is the key, and its holders are the values. */
export function formatLockChange({ name, slot, before, after }: LockChange): {
  readonly key: string;
  readonly before: string | null;
  readonly after: string | null;
} {
  const formatHolder = (holder: LockHolder | undefined) =>
    holder === undefined ? null : `${holder.owner} since ${formatLocalTime(holder.sinceMs)}, token ${holder.token}`;
  return {
    key: `lock ${name}${slot === 1 ? '' : `, slot ${slot}`}`,
    before: formatHolder(before),
    after: formatHolder(after),
  };
}
