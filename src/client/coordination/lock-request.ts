import { RaftError } from '../../lib/errors.ts';
import { LEASE_TTL_MS } from '../../lib/limits.ts';
import { sleepOnClock } from '../../lib/time.ts';
import { formatLockHolders, type LockHolder, type LockState } from '../../raft/model/lock.ts';
import { type LeaseKeeper, stopwatch } from './lease-keeper.ts';
import { isOutage, RETRY_MS, type Store } from './store.ts';
import type { Lease, Lock, LockOptions } from './types.ts';

/** How long one request waits for its turn, in milliseconds. A node that hangs is not noticed before. */
const POLL_MS = 2_000;

export interface LockRequestOptions extends LockOptions {
  readonly name: string;
  readonly owner: string;
  /** Whether to wait for a cluster that has not answered yet. */
  readonly isPatient: boolean;
}

/** One call of `lock` or `elect`, until it has the lock. If it loses its place in the queue, it takes a new one. */
export class LockRequest {
  readonly #store: Store;
  readonly #keeper: LeaseKeeper;
  readonly #options: LockRequestOptions;
  readonly #endMs: number;
  readonly #cancelled: AbortSignal;
  #lease: Lease | undefined;
  /** The lock when this request last joined its queue. */
  #taken: LockState | undefined;

  constructor(store: Store, keeper: LeaseKeeper, options: LockRequestOptions) {
    const { waitMs = Number.POSITIVE_INFINITY, signal } = options;
    if (!(waitMs >= 0)) throw new RaftError('usage', `waitMs must be at least 0, not ${waitMs}.`);
    this.#store = store;
    this.#keeper = keeper;
    this.#options = options;
    this.#endMs = store.clock.nowMs() + waitMs;
    this.#cancelled = signal === undefined ? store.closed : AbortSignal.any([store.closed, signal]);
  }

  async acquire(): Promise<Lock> {
    try {
      for (this.#throwIfCancelled(); ; ) {
        const holder = await this.#advance().catch((error: unknown) => this.#endure(error));
        this.#throwIfCancelled();
        const lease = this.#lease;
        if (holder !== undefined && lease !== undefined && lease.remainingMs() > 0 && !lease.signal.aborted)
          return { ...lease, name: this.#options.name, token: holder.token, slot: holder.slot };
        if (this.#leftMs() === 0) throw this.#notFree();
      }
    } catch (error) {
      if (!this.#store.closed.aborted) await this.#lease?.release();
      throw error;
    }
  }

  /** Joins the queue, or waits in it for a while. */
  async #advance(): Promise<LockHolder | undefined> {
    const lease = this.#lease;
    if (lease === undefined) return await this.#join();
    if (!lease.signal.aborted) {
      const waitMs = Math.ceil(Math.min(POLL_MS, this.#leftMs()));
      const holder = await this.#keeper.awaitTurn(lease.id, waitMs, this.#cancelled);
      if (!lease.signal.aborted) return holder;
    }
    // Otherwise the old place would hold up the queue until it expires.
    if (!(await lease.release())) throw lease.signal.reason;
    this.#lease = undefined;
    return undefined;
  }

  /** It is not cancelled half way: a lease that this client does not know of would keep the lock for its whole time. */
  async #join(): Promise<LockHolder | undefined> {
    const { name: lock, owner, slots, ttlMs = LEASE_TTL_MS, waitMs, onWait } = this.#options;
    const ageMs = stopwatch(this.#store.clock);
    const {
      lease: id,
      holder,
      taken,
    } = await this.#store.send('lock', { lock, owner, ttlMs, slots, wait: waitMs !== 0 });
    const isFirstWait = this.#taken === undefined;
    this.#taken = taken ?? this.#taken;
    if (id === undefined) return undefined;
    this.#lease = await this.#keeper.keep({ id, ttlMs, lock, owner, holder, ageMs });
    if (taken !== undefined && isFirstWait) onWait?.(taken);
    return holder;
  }

  async #endure(error: unknown): Promise<undefined> {
    this.#throwIfCancelled();
    const isPatient = this.#options.isPatient || this.#taken !== undefined;
    if (!isPatient || !isOutage(error) || this.#leftMs() === 0) throw error;
    await sleepOnClock(this.#store.clock, RETRY_MS, this.#cancelled);
    if (this.#leftMs() === 0) throw error;
  }

  #leftMs(): number {
    return Math.max(0, this.#endMs - this.#store.clock.nowMs());
  }

  #throwIfCancelled(): void {
    if (this.#cancelled.aborted) throw new RaftError('stopping', 'The wait for the lock was cancelled.');
  }

  #notFree(): RaftError {
    const { name, waitMs = 0 } = this.#options;
    // After a wait, others may hold it than at first.
    const why =
      waitMs === 0 && this.#taken !== undefined
        ? `is ${formatLockHolders(this.#taken)}`
        : `was not free within ${waitMs / 1_000} s`;
    return new RaftError('answered-no', `The lock ${JSON.stringify(name)} ${why}.`, {
      suggestions: ['raft lock --list   # shows who holds it, and since when'],
    });
  }
}
