/** Changes of several keys that take effect in one entry, or not at all. */
export interface Transaction {
  /** All of them must hold. */
  readonly conditions?: readonly Condition[];
  /** At most one for each key. */
  readonly changes: readonly Write[];
  /** The keys that it puts are deleted after this time, in milliseconds. */
  readonly ttlMs?: number | undefined;
  /** The keys that it puts are deleted when the lease with this id ends. */
  readonly lease?: number | undefined;
}

export type Condition =
  | { readonly key: string; readonly value: string }
  /** The key was last written at this index. */
  | { readonly key: string; readonly index: number }
  | { readonly key: string; readonly exists: boolean }
  /** The lock is still held with this fencing token. */
  | { readonly lock: string; readonly token: number };

export type Write =
  | { readonly op: 'put'; readonly key: string; readonly value: string }
  | { readonly op: 'delete'; readonly key: string };

/** A condition as a clause. */
export function conditionWords(condition: Condition): string {
  if ('lock' in condition)
    return `lock ${JSON.stringify(condition.lock)} is held with token ${condition.token}`;
  const key = JSON.stringify(condition.key);
  if ('exists' in condition) return `${key} ${condition.exists ? 'exists' : 'does not exist'}`;
  return 'index' in condition
    ? `${key} has index ${condition.index}`
    : `${key} is ${JSON.stringify(condition.value)}`;
}
