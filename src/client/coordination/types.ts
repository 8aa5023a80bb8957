import type { LockState } from '../../raft/model/lock.ts';
import type { Condition, Transaction } from '../../raft/model/transaction.ts';

/**
 * Transactions, leases and locks of the key-value store. They have the errors of `command`; also `unsupported` until the
 * upgrade of an older cluster is finished, and `machine-error` for invalid arguments.
 */
export interface Coordination {
  /** Changes several keys in one entry if all conditions hold, and otherwise none. Errors: `lease-lost`. */
  transaction(
    transaction: Transaction,
    options?: { readonly signal?: AbortSignal; readonly timeoutMs?: number },
  ): Promise<TransactionResult>;
  /** Begins a lease for keys of transactions, and renews it until it is released or lost. */
  lease(options?: LeaseOptions): Promise<Lease>;
  /** Writes a key that lives as long as this client. If it is deleted or its lease is lost, it is written again. */
  register(key: string, value: string, options?: RegisterOptions): Promise<Registration>;
  /**
   * Waits for a lock, in the order of arrival, and holds it until it is released or lost. In the queue or with `waitMs`, it also
   * waits through outages. Errors: `answered-no` after `waitMs`, `stopping` after the `signal`.
   */
  lock(name: string, options?: LockOptions): Promise<Lock>;
  /** Resolves when this client leads. It is a lock with one slot that also waits for a cluster that is down at first. */
  elect(name: string, options?: ElectOptions): Promise<Lock>;
  /** Who holds the locks whose names begin with a prefix, and who leads such elections. */
  locks(prefix?: string): Promise<readonly LockState[]>;
}

export type TransactionResult =
  | { readonly applied: true; readonly index: number }
  /** `failed` has the conditions that did not hold. */
  | { readonly applied: false; readonly failed: readonly Condition[] };

export interface LeaseOptions {
  /** The lease ends this long after its last renewal, in milliseconds. At least 1,000. Default: 10,000. */
  readonly ttlMs?: number | undefined;
}

export interface Lease {
  readonly id: number;
  readonly ttlMs: number;
  /**
   * Aborted if no renewal was answered for two thirds of `ttlMs`, so before the lease can expire, unless this process
   * is stopped or blocked. The reason is then a `RaftError` (`lease-lost`). `release` and `close` abort it, too.
   */
  readonly signal: AbortSignal;
  /** For how long the lease cannot expire, in milliseconds. Unlike `signal`, it is right even just after a blocking call. */
  remainingMs(): number;
  /** Ends the lease. Resolves with false if the cluster did not confirm that: then it expires. Never rejects. */
  release(): Promise<boolean>;
}

export interface RegisterOptions extends LeaseOptions {
  /** Called with each new reason why the key may be gone, and when it was written again. It must not throw. */
  onChange?(state: 'lost' | 'written', reason?: Error): void;
}

export interface Registration {
  /** The entry that wrote the key first. */
  readonly index: number;
  /** Deletes the key, unless somebody else has written it since. See `Lease`. */
  release(): Promise<boolean>;
}

export interface ElectOptions extends LeaseOptions {
  /** What others see as the holder. Default: `HOST:PID`. */
  readonly owner?: string | undefined;
  /** Stops waiting. It does not release a lock that is held. */
  readonly signal?: AbortSignal;
  /** Called once if others hold the lock. */
  onWait?(lock: LockState): void;
}

export interface LockOptions extends ElectOptions {
  /** How many may hold it at once. All must give the same number. Default: 1. */
  readonly slots?: number | undefined;
  /** How long to wait, in milliseconds; with 0, not at all. Default: for ever. */
  readonly waitMs?: number | undefined;
}

export interface Lock extends Lease {
  readonly name: string;
  /** The fencing token. Each later holder has a higher one. */
  readonly token: number;
  /** From 1 to the number of slots. */
  readonly slot: number;
}
