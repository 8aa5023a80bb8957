import type { LockState } from '../../raft/model/lock.ts';
import type { Condition, Transaction, Write } from '../../raft/model/transaction.ts';

/**
 * Transactions, leases and locks of the key-value store. Every method may throw the errors of `RaftClient.command`.
 * It throws `unsupported` until an older cluster has finished its upgrade, and `machine-error` for invalid arguments.
 */
export interface Coordination {
  /** Changes several keys atomically if all conditions hold, and nothing otherwise. Errors: `lease-lost`. */
  transaction(
    transaction: Transaction,
    options?: { readonly signal?: AbortSignal; readonly timeoutMs?: number },
  ): Promise<TransactionResult>;
  /** Creates a lease to which transactions can attach keys, and renews it until it is released or lost. */
  lease(options?: LeaseOptions): Promise<Lease>;
  /**
   * Writes a key, and rewrites it if it is deleted or its lease is lost. `release` deletes it at once. After `close`
   * alone, it stays until its TTL has passed.
   */
  register(key: string, value: string, options?: RegisterOptions): Promise<Registration>;
  /**
   * Acquires a lock, first come first served, and holds it until it is released or lost. A cluster outage does not
   * end the wait if the request is already queued or `waitMs` is above 0. Errors: `answered-no` if others still hold
   * the lock after `waitMs`, `stopping` if `signal` is aborted.
   */
  lock(name: string, options?: LockOptions): Promise<Lock>;
  /**
   * Resolves when this client wins the election `name`. Works like a lock with one slot, but also waits if the
   * cluster is down from the start.
   */
  elect(name: string, options?: ElectOptions): Promise<Lock>;
  /** Lists the locks and elections whose names start with `prefix`, with their holders. */
  locks(prefix?: string): Promise<readonly LockState[]>;
}

export type TransactionResult =
  /** By change, `results` has the value of an `increment`, or the number of keys that a `deletePrefix` or `touch` found. */
  | { readonly applied: true; readonly index: number; readonly results?: readonly (number | null)[] }
  /** `failed` lists the conditions that did not hold, and `failedChanges` those that failed for a bound or `keepTtl`. */
  | { readonly applied: false; readonly failed: readonly Condition[]; readonly failedChanges?: readonly Write[] };

export interface LeaseOptions {
  /** The lease expires this long after its last renewal, in milliseconds. At least 1,000. Default: 10,000. */
  readonly ttlMs?: number | undefined;
}

export interface Lease {
  readonly id: number;
  readonly ttlMs: number;
  /**
   * Aborted with a `RaftError` (`lease-lost`) if no renewal has succeeded for two thirds of `ttlMs`. That is before
   * the lease can expire, unless this process is paused or blocked. Releasing the lease or closing the client also
   * aborts it.
   */
  readonly signal: AbortSignal;
  /**
   * Returns the milliseconds for which the lease is guaranteed not to expire. Unlike `signal`, which depends on a
   * timer, it is accurate even right after the event loop was blocked.
   */
  remainingMs(): number;
  /** Releases the lease. Never rejects: false means that the cluster did not confirm, and the lease will expire. */
  release(): Promise<boolean>;
  [Symbol.asyncDispose](): Promise<void>;
}

export interface RegisterOptions extends LeaseOptions {
  /** Called with `lost` for each new reason why the key may be gone, and `written` once it is back. Must not throw. */
  onChange?(state: 'lost' | 'written', reason?: Error): void;
  /** Called if another write has taken the key off its lease, so that it outlives this client. Must not throw. */
  onDetach?(): void;
}

export interface Registration {
  /** The index of the log entry that first wrote the key. */
  readonly index: number;
  /** Deletes the key, unless another client has overwritten it. Resolves like `Lease.release`. */
  release(): Promise<boolean>;
  [Symbol.asyncDispose](): Promise<void>;
}

export interface ElectOptions extends LeaseOptions {
  /** The holder's name, as other clients see it. Default: `HOST:PID`. */
  readonly owner?: string | undefined;
  /** Cancels the wait. It does not release a lock that is already held. */
  readonly signal?: AbortSignal;
  /** Called once if this client has to wait because others hold the lock. */
  onWait?(lock: LockState): void;
}

export interface LockOptions extends ElectOptions {
  /** How many clients may hold the lock at once. All of them must pass the same number. Default: 1. */
  readonly slots?: number | undefined;
  /** How long to wait, in milliseconds; 0 fails at once if the lock is held. Default: no limit. */
  readonly waitMs?: number | undefined;
}

export interface Lock extends Lease {
  readonly name: string;
  /** The fencing token. Each later holder has a higher one. */
  readonly token: number;
  /** The slot that this holder occupies, from 1 to `slots`. */
  readonly slot: number;
  /** When the lock was granted, as Unix time in milliseconds on the leader's clock. */
  readonly sinceMs: number;
}
