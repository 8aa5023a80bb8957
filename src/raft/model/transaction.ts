/** Writes to several keys that are applied atomically, in one log entry. */
export interface Transaction {
  /** The transaction is applied only if all of these conditions hold. */
  readonly conditions?: readonly Condition[];
  /** The writes, at most one for each key. */
  readonly changes: readonly Write[];
  /** The TTL of each written key that has none of its own. From feature level 7, it never applies to an existing counter. */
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
  | Put
  | { readonly op: 'delete'; readonly key: string }
  | Increment
  | Touch
  /** Deletes the keys with this prefix, except those under `raft/` unless the prefix is too. At most 10,000. */
  | { readonly op: 'deletePrefix'; readonly prefix: string };

export interface Put extends KeyLifetime {
  readonly op: 'put';
  readonly key: string;
  readonly value: string;
}

/** When a written key expires. Without any of these, it is permanent. */
export interface KeyLifetime {
  /** The key expires this many milliseconds after the write: from 1, rounded up, to 365 days. */
  readonly ttlMs?: number | undefined;
  /** The key expires at this Unix time in milliseconds, or after `ttlMs` if that is earlier. */
  readonly expiresAtMs?: number | undefined;
  /** An existing key keeps its deadline or lease. For a missing key, the write fails unless it also has a TTL. */
  readonly keepTtl?: boolean | undefined;
}

/** Adds to an integer. A missing key counts as 0, and an existing one keeps its deadline or lease. */
export interface Increment {
  readonly op: 'increment';
  readonly key: string;
  /** The amount, which may be negative. Default: 1. */
  readonly by?: number | undefined;
  /** The write fails if it would raise the key to above this. */
  readonly max?: number | undefined;
  /** The write fails if it would lower the key to below this. */
  readonly min?: number | undefined;
  /** The TTL of the key, if it has neither a deadline nor a lease. */
  readonly ttlMs?: number | undefined;
}

/**
 * Gives a key a new deadline. Its value and index stay, and no watch reports it. A missing key and a key of a lease are
 * left alone.
 */
export interface Touch extends Pick<KeyLifetime, 'ttlMs' | 'expiresAtMs'> {
  readonly op: 'touch';
  readonly key: string;
}

/** Describes what a failed change requires, as a clause: an increment that passes a bound, or a put with `keepTtl`. */
export function describeRequirement(change: Write): string {
  const name = JSON.stringify('key' in change ? change.key : change.prefix);
  if (change.op !== 'increment') return `${name} exists, to keep its TTL`;
  const { by = 1, min, max } = change;
  return `${name} stays at or ${by < 0 && min !== undefined ? `above ${min}` : `below ${max}`}`;
}

/** Describes a condition as a clause, such as `"a" does not exist`. */
export function describeCondition(condition: Condition): string {
  if ('lock' in condition) return `lock ${JSON.stringify(condition.lock)} is held with token ${condition.token}`;
  const key = JSON.stringify(condition.key);
  if ('exists' in condition) return `${key} ${condition.exists ? 'exists' : 'does not exist'}`;
  if ('index' in condition) return `${key} was last written at index ${condition.index}`;
  return `${key} is ${JSON.stringify(condition.value)}`;
}
