// What the manual promises of the store's keys, written without its code.

import type { Condition, KeyLifetime, Transaction, Write } from '../../src/raft/model/transaction.ts';

interface Lifetime {
  readonly expiresAtMs?: number | undefined;
  readonly lease?: number | undefined;
}

export interface ModelItem extends Lifetime {
  readonly value: string;
  /** Undefined until the store has shown it. */
  readonly index?: number | undefined;
}

type Shared = Pick<Transaction, 'ttlMs' | 'lease'>;

export class StoreRules {
  readonly items = new Map<string, ModelItem>();
  /** The values that a watch must report for each key. Null is a delete. */
  readonly events: Record<string, (string | null)[]> = {};
  readonly leases = new Set<number>();
  readonly tokens = new Set<number>();
  nowMs: number;

  constructor(nowMs: number) {
    this.nowMs = nowMs;
  }

  write(key: string, value: string, { expiresAtMs, lease }: Lifetime = {}): void {
    this.items.set(key, { value, expiresAtMs, lease });
    this.events[key] = [...(this.events[key] ?? []), value];
  }

  /** Returns the number of deleted keys. */
  deleteWhere(isSelected: (key: string, item: ModelItem) => boolean): number {
    const keys = [...this.items].flatMap(([key, item]) => (isSelected(key, item) ? key : []));
    for (const key of keys) {
      this.items.delete(key);
      this.events[key]?.push(null);
    }
    return keys.length;
  }

  expire(throughMs: number): void {
    this.deleteWhere((_, { expiresAtMs = Infinity }) => expiresAtMs <= throughMs);
  }

  release(id: number): void {
    this.leases.delete(id);
    this.deleteWhere((_, { lease }) => lease === id);
  }

  /** Returns the transaction's result without its index, or the code of its error. */
  transact({ conditions = [], changes, ...shared }: Transaction) {
    if (shared.lease !== undefined && !this.leases.has(shared.lease)) return 'lease-lost';
    const failed = conditions.filter((condition) => !this.#isMet(condition));
    const failedChanges = changes.filter((change) => this.#isRefused(change, shared));
    if (failedChanges.length > 0) return { applied: false, failed, failedChanges };
    if (failed.length > 0) return { applied: false, failed };
    if (changes.some((change) => change.op === 'increment' && Number.isNaN(this.getCount(change.key))))
      return 'machine-error';
    const results = changes.map((change) => this.apply(change, shared));
    return results.some((result) => result !== null) ? { applied: true, results } : { applied: true };
  }

  /** Unlike a transaction, a lone increment gives its TTL to a permanent counter even if it is refused. */
  increment(change: Write & { op: 'increment' }) {
    const { key, ttlMs } = change;
    const result = this.transact({ changes: [change] });
    if (typeof result === 'string') return result;
    if (ttlMs != null && this.items.get(key)?.expiresAtMs === undefined) this.apply({ op: 'touch', key, ttlMs });
    return { incremented: result.applied, count: this.getCount(key), expiresAtMs: this.items.get(key)?.expiresAtMs };
  }

  getCount(key: string): number {
    return Number(this.items.get(key)?.value ?? 0);
  }

  /** Applies a change that nothing refuses, and returns its entry in `results`. */
  apply(change: Write, shared: Shared = {}): number | null {
    if (change.op === 'deletePrefix') return this.deleteWhere((key) => key.startsWith(change.prefix));
    const { key } = change;
    if (change.op === 'delete') {
      this.deleteWhere((each) => each === key);
      return null;
    }
    const item = this.items.get(key);
    const expiresAtMs = this.#findDeadline(change) ?? this.#findDeadline(shared);
    const given = expiresAtMs === undefined ? { lease: shared.lease } : { expiresAtMs };
    if (change.op === 'put') {
      this.write(key, change.value, change.keepTtl && item ? item : given);
      return null;
    }
    if (change.op === 'touch') {
      if (item && item.lease === undefined) this.items.set(key, { ...item, expiresAtMs });
      return item ? 1 : 0;
    }
    const count = this.getCount(key) + (change.by ?? 1);
    const isPermanent = (item?.expiresAtMs ?? item?.lease) === undefined;
    this.write(
      key,
      String(count),
      item === undefined ? given : isPermanent ? { expiresAtMs: this.#findDeadline(change) } : item,
    );
    return count;
  }

  #findDeadline({ ttlMs, expiresAtMs }: KeyLifetime): number | undefined {
    return ttlMs == null ? expiresAtMs : Math.min(this.nowMs + Math.ceil(ttlMs), expiresAtMs ?? Infinity);
  }

  #isMet(condition: Condition): boolean {
    if ('lock' in condition) return this.tokens.has(condition.token);
    const item = this.items.get(condition.key);
    if ('exists' in condition) return condition.exists === (item !== undefined);
    return 'index' in condition ? condition.index === item?.index : condition.value === item?.value;
  }

  #isRefused(change: Write, shared: Shared): boolean {
    if (change.op === 'put') {
      const lifetime = this.#findDeadline(change) ?? shared.ttlMs ?? shared.lease;
      return change.keepTtl === true && !this.items.has(change.key) && lifetime == null;
    }
    if (change.op !== 'increment') return false;
    const { key, by = 1, min = -Infinity, max = Infinity } = change;
    const count = this.getCount(key) + by;
    return (by > 0 && count > max) || (by < 0 && count < min);
  }
}
