import { linkSignals } from '../../lib/abort.ts';
import { RaftError } from '../../lib/errors.ts';
import { LEASE_TTL_MS } from '../../lib/limits.ts';
import { readInteger, readLeaseTtlMs, readNumber } from '../../lib/number-option.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { escapeLineBreaks } from '../../lib/text/terminal-escape.ts';
import { sleepOnClock } from '../../lib/time.ts';
import { formatLockHolders, type LockHolder, type LockState } from '../../raft/model/lock.ts';
import { isTransientClusterError, type KvConnection, OUTAGE_RETRY_MS } from './kv-connection.ts';
import { type LeaseKeeper, startStopwatch } from './lease-keeper.ts';
import type { Lease, Lock, LockOptions } from './types.ts';

/** How long one long poll waits for the lock. This is also how long it takes to notice a node that hangs. */
const LONG_POLL_MS = 2_000;

export interface LockRequestOptions extends LockOptions {
  readonly name: string;
  readonly owner: string;
  /** Whether to keep retrying if the cluster is unavailable before this request has joined the queue. */
  readonly retriesDuringOutage: boolean;
}

/** One call of `lock` or `elect`. It waits in the lock's queue under a lease, and rejoins if the lease is lost. */
export class LockRequest {
  readonly #connection: KvConnection;
  readonly #leaseKeeper: LeaseKeeper;
  readonly #options: LockRequestOptions;
  readonly #deadlineMs: number;
  readonly #cancellation = new AbortController();
  #lease: Lease | undefined;
  /** The state of the lock when this request last found it held by others. */
  #contendedLock: LockState | undefined;

  constructor(connection: KvConnection, keeper: LeaseKeeper, options: LockRequestOptions) {
    const waitMs = readNumber('waitMs', options.waitMs);
    const [ttlMs, slots] = [readLeaseTtlMs(options.ttlMs), readInteger('slots', options.slots)];
    this.#connection = connection;
    this.#leaseKeeper = keeper;
    this.#options = { ...options, waitMs, ttlMs, slots };
    this.#deadlineMs = connection.clock.nowMs() + (waitMs ?? Number.POSITIVE_INFINITY);
  }

  async acquire(): Promise<Lock> {
    const { name, signal } = this.#options;
    const unlink = linkSignals(this.#cancellation, this.#connection.closed, signal);
    try {
      for (this.#throwIfCancelled(); ;) {
        const holder = await this.#joinOrWait().catch((error: unknown) => this.#pauseOrRethrow(error));
        this.#throwIfCancelled();
        const lease = this.#lease;
        if (holder !== undefined && lease !== undefined && lease.remainingMs() > 0 && !lease.signal.aborted)
          return { ...lease, name, token: holder.token, slot: holder.slot, sinceMs: holder.sinceMs };
        if (this.#getRemainingMs() === 0) throw this.#createLockBusyError();
      }
    } catch (error) {
      if (!this.#connection.closed.aborted) await this.#lease?.release();
      throw error;
    } finally {
      unlink();
    }
  }

  /** Joins the lock's queue, or waits in it for one long poll. Returns the holder once the lock is acquired. */
  async #joinOrWait(): Promise<LockHolder | undefined> {
    const lease = this.#lease;
    if (lease === undefined) return await this.#joinQueue();
    if (!lease.signal.aborted) {
      const waitMs = Math.ceil(Math.min(LONG_POLL_MS, this.#getRemainingMs()));
      const holder = await this.#leaseKeeper.waitForLock(lease.id, waitMs, this.#cancellation.signal);
      if (!lease.signal.aborted) return holder;
    }
    // Release the lost lease, or it would block the queue until it expires. Throw if the cluster does not confirm.
    if (!(await lease.release())) throw lease.signal.reason;
    this.#lease = undefined;
    return undefined;
  }

  /**
   * Requests the lock. Once sent, that is not cancellable: if the response were dropped, the granted lease could not be
   * released, and would hold the lock for its full TTL.
   */
  async #joinQueue(): Promise<LockHolder | undefined> {
    const { name: lock, owner, slots, ttlMs = LEASE_TTL_MS, waitMs, onWait } = this.#options;
    // A closed client releases nothing, so it needs no response.
    const options = { signal: this.#connection.closed, signalUntilSent: this.#cancellation.signal };
    const getAgeMs = startStopwatch(this.#connection.clock);
    const {
      lease: id,
      holder,
      taken: contendedLock,
    } = await this.#connection.send('lock', { lock, owner, ttlMs, slots, wait: waitMs !== 0 }, options);
    const isFirstWait = this.#contendedLock === undefined;
    this.#contendedLock = contendedLock ?? this.#contendedLock;
    // No lease is granted if the lock is held and this request does not wait.
    if (id === undefined) return undefined;
    this.#lease = await this.#leaseKeeper.keepAlive({ id, ttlMs, lock, owner, holder, getAgeMs });
    if (contendedLock !== undefined && isFirstWait) onWait?.(contendedLock);
    return holder;
  }

  /** Pauses before the next attempt if `error` is transient and this request may keep waiting. Otherwise rethrows. */
  async #pauseOrRethrow(error: unknown): Promise<undefined> {
    this.#throwIfCancelled();
    const waitsThroughOutage = this.#options.retriesDuringOutage || this.#contendedLock !== undefined;
    if (!waitsThroughOutage || !isTransientClusterError(error) || this.#getRemainingMs() === 0) throw error;
    await sleepOnClock(this.#connection.clock, OUTAGE_RETRY_MS, this.#cancellation.signal);
    if (this.#getRemainingMs() === 0) throw error;
  }

  #getRemainingMs(): number {
    return Math.max(0, this.#deadlineMs - this.#connection.clock.nowMs());
  }

  #throwIfCancelled(): void {
    if (this.#cancellation.signal.aborted) throw new RaftError('stopping', 'The wait for the lock was cancelled.');
  }

  #createLockBusyError(): RaftError {
    const { name, waitMs = 0 } = this.#options;
    // Name the holders only if there was no wait. After a wait, the recorded ones may be out of date.
    const reason =
      waitMs === 0 && this.#contendedLock !== undefined
        ? `is ${escapeLineBreaks(formatLockHolders(this.#contendedLock))}`
        : `was not acquired within ${waitMs / 1_000} s`;
    return new RaftError('answered-no', `The lock ${JSON.stringify(name)} ${reason}.`, {
      suggestions: [suggest('lock', [{ list: true }], 'shows who holds it, and since when')],
    });
  }
}
