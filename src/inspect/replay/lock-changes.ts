import { formatLocalTime } from '../../lib/sys/time-text.ts';
import type { LeaseTable } from '../../raft/kv/lease-table.ts';
import type { LockHolder } from '../../raft/model/lock.ts';

/** A slot of a lock has got another holder, or none. */
export interface LockChange {
  readonly name: string;
  readonly slot: number;
  readonly before: LockHolder | undefined;
  readonly after: LockHolder | undefined;
}

/** Finds out what each entry of a replay did to the locks. */
export class LockChanges {
  readonly #table: LeaseTable;
  /** By the ids of their leases. */
  readonly #held = new Map<number, { readonly name: string; readonly holder: LockHolder }>();
  #hash: number;

  constructor(table: LeaseTable) {
    this.#table = table;
    this.#hash = table.hash;
    for (const { name, holders } of table.locks(table.lockCount))
      for (const holder of holders) this.#held.set(holder.lease, { name, holder });
  }

  /** The present holders, as if each had just got its lock. */
  get held(): readonly LockChange[] {
    return [...this.#held.values()].map(({ name, holder }) => ({
      name,
      slot: holder.slot,
      before: undefined,
      after: holder,
    }));
  }

  /** Call it after each entry. `namedLease` returns the lease in its command, which is decoded only if a lease has changed. */
  after(index: number, namedLease: () => number | undefined): LockChange | undefined {
    const table = this.#table;
    if (table.hash === this.#hash) return undefined;
    this.#hash = table.hash;
    const named = namedLease() ?? index;
    const ended = table.leases.has(named) ? undefined : this.#held.get(named);
    const name = ended?.name ?? table.leases.get(index)?.claim?.lock;
    if (name === undefined) return undefined;
    const before = ended?.holder;
    const after = table.lock(name)?.holders.find(({ token }) => token === index);
    if (before !== undefined) this.#held.delete(before.lease);
    if (after !== undefined) this.#held.set(after.lease, { name, holder: after });
    const slot = (before ?? after)?.slot;
    return slot === undefined ? undefined : { name, slot, before, after };
  }
}

/** A change in words: the slot as a key, and its holders as values. */
export function lockTexts({ name, slot, before, after }: LockChange): {
  readonly key: string;
  readonly before: string | null;
  readonly after: string | null;
} {
  const words = (holder: LockHolder | undefined) =>
    holder === undefined
      ? null
      : `${holder.owner} since ${formatLocalTime(holder.sinceMs)}, token ${holder.token}`;
  return {
    key: `lock ${name}${slot === 1 ? '' : `, slot ${slot}`}`,
    before: words(before),
    after: words(after),
  };
}
