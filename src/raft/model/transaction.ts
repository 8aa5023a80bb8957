/** Writes to several keys that are applied atomically, in one log entry. */
export interface Transaction {
  /** The transaction is applied only if all of these conditions hold. */
  readonly conditions?: readonly Condition[];
  /** The writes, at most one for each key. */
  readonly changes: readonly Write[];
  /** Deletes the keys written by this transaction after this many milliseconds. */
  readonly ttlMs?: number | undefined;
  /** Deletes the keys written by this transaction when the lease with this id expires or is revoked. */
  readonly lease?: number | undefined;
}

export type Condition =
  | { readonly key: string; readonly value: string }
  /** The key was last written by the entry at this log index (like `mod_revision` in etcd). */
  | { readonly key: string; readonly index: number }
  | { readonly key: string; readonly exists: boolean }
  /** The lock is still held with this fencing token. */
  | { readonly lock: string; readonly token: number };

export type Write =
  | { readonly op: 'put'; readonly key: string; readonly value: string }
  | { readonly op: 'delete'; readonly key: string };

/** Describes a condition as a clause, such as `"a" does not exist`. */
export function describeCondition(condition: Condition): string {
  if ('lock' in condition) return `lock ${JSON.stringify(condition.lock)} is held with token ${condition.token}`;
  const key = JSON.stringify(condition.key);
  if ('exists' in condition) return `${key} ${condition.exists ? 'exists' : 'does not exist'}`;
  if ('index' in condition) return `${key} was last written at index ${condition.index}`;
  return `${key} is ${JSON.stringify(condition.value)}`;
}
