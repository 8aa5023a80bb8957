import { setMaxListeners } from 'node:events';
import { assert } from '../../lib/assert.ts';
import { encodeUtf8 } from '../../lib/bytes.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { LEASE_TTL_MS } from '../../lib/limits.ts';
import { isUnknownOperationMessage } from '../../lib/text/legacy-messages.ts';
import { getField, tryParseJsonBytes } from '../../net/http/json.ts';
import type { LockState } from '../../raft/model/lock.ts';
import type { Transaction } from '../../raft/model/transaction.ts';
import type { Clock } from '../../raft/ports.ts';
import { answerIn, refusalIn } from '../kv-answer.ts';
import { LeaseKeeper, stopwatch } from './lease-keeper.ts';
import { LockRequest } from './lock-request.ts';
import { keepWritten, type LeasedKey } from './registration.ts';
import type { Answers, Store, StoreOptions } from './store.ts';
import type {
  Coordination,
  ElectOptions,
  Lease,
  LeaseOptions,
  Lock,
  LockOptions,
  RegisterOptions,
  Registration,
  TransactionResult,
} from './types.ts';

const QUERIES: ReadonlySet<keyof Answers> = new Set(['get', 'renew', 'lease', 'locks']);

/** No entry has this index. */
const INVALID_TOKEN = Number.MAX_SAFE_INTEGER;

/** `Coordination` for any client that can send commands and queries: over HTTP, or in the simulator. */
export abstract class Coordinator implements Coordination {
  readonly #closed = new AbortController();
  readonly #store: Store;
  readonly #keeper: LeaseKeeper;
  readonly #owner: string;

  /** `owner` is the default name of this client as the holder of locks. */
  constructor(clock: Clock, owner: string) {
    this.#store = {
      clock,
      closed: this.closed,
      send: (op, fields, options) => this.#send(op, fields, options),
    };
    this.#keeper = new LeaseKeeper(this.#store);
    this.#owner = owner;
    // Each waiting request listens to it.
    setMaxListeners(0, this.closed);
  }

  abstract command(command: Uint8Array, options?: StoreOptions): Promise<{ readonly response: Uint8Array }>;

  /** A linearizable one. */
  abstract query(query: Uint8Array, options?: StoreOptions): Promise<Uint8Array>;

  /** The error if the leader runs a release without these operations. */
  protected abstract upgradeNeeded(): Promise<RaftError>;

  protected get closed(): AbortSignal {
    return this.#closed.signal;
  }

  async transaction(transaction: Transaction, options?: StoreOptions): Promise<TransactionResult> {
    const { lease } = transaction;
    if (lease !== undefined && (await this.#keeper.isLeaseGone(lease, options)))
      throw new RaftError('lease-lost', `Nothing was written: lease ${lease} has ended.`);
    const conditions = await this.#invalidateLostTokens(transaction.conditions, options);
    const answer = await this.#send('txn', { ...transaction, conditions }, options);
    if (answer.applied) return { applied: true, index: answer.index };
    return { applied: false, failed: answer.failed.flatMap((at) => transaction.conditions?.[at] ?? []) };
  }

  async lease({ ttlMs = LEASE_TTL_MS }: LeaseOptions = {}): Promise<Lease> {
    const ageMs = stopwatch(this.#store.clock);
    const { lease: id } = await this.#send('grant', { ttlMs });
    return await this.#keeper.keep({ id, ttlMs, ageMs });
  }

  register(key: string, value: string, options: RegisterOptions = {}): Promise<Registration> {
    return keepWritten(this.#store, key, () => this.#putLeased(key, value, options), options);
  }

  async lock(name: string, options: LockOptions = {}): Promise<Lock> {
    const request = {
      ...options,
      name,
      owner: options.owner ?? this.#owner,
      isPatient: (options.waitMs ?? 0) > 0,
    };
    return await new LockRequest(this.#store, this.#keeper, request).acquire();
  }

  async elect(name: string, options: ElectOptions = {}): Promise<Lock> {
    const request = { ...options, name, owner: options.owner ?? this.#owner, slots: 1, isPatient: true };
    return await new LockRequest(this.#store, this.#keeper, request).acquire();
  }

  async locks(prefix = ''): Promise<readonly LockState[]> {
    const all: LockState[] = [];
    for (;;) {
      const { locks, more } = await this.#send('locks', { prefix, after: all.at(-1)?.name });
      all.push(...locks);
      if (!more) return all;
    }
  }

  close(): void {
    this.#closed.abort();
  }

  /** The token of a lock that this client has lost may be that of another holder in a cluster that was set up again. */
  async #invalidateLostTokens(
    conditions: Transaction['conditions'],
    options?: StoreOptions,
  ): Promise<Transaction['conditions']> {
    // The store explains what is wrong with invalid ones.
    if (!Array.isArray(conditions)) return conditions;
    return await Promise.all(
      conditions.map(async (each) =>
        each?.lock !== undefined && (await this.#keeper.isLockGone(each.lock, each.token, options))
          ? { ...each, token: INVALID_TOKEN }
          : each,
      ),
    );
  }

  async #putLeased(key: string, value: string, options: LeaseOptions): Promise<LeasedKey> {
    const lease = await this.lease(options);
    try {
      const result = await this.transaction({ changes: [{ op: 'put', key, value }], lease: lease.id });
      assert(result.applied, 'A transaction without conditions was not applied');
      return { lease, index: result.index };
    } catch (error) {
      await lease.release();
      throw error;
    }
  }

  async #send<Op extends keyof Answers>(
    op: Op,
    fields: object,
    options?: StoreOptions,
  ): Promise<Answers[Op]> {
    const request = encodeUtf8(JSON.stringify({ op, ...fields }));
    try {
      const response = QUERIES.has(op)
        ? await this.query(request, options)
        : (await this.command(request, options)).response;
      if (getField(getField(tryParseJsonBytes(response), 'error'), 'code') === 'no-lease')
        throw new RaftError('lease-lost', `Nothing was written: ${refusalIn(response)}.`);
      return answerIn(response) as Answers[Op];
    } catch (error) {
      throw isUnknownOperationMessage(toRaftError(error).message) ? await this.upgradeNeeded() : error;
    }
  }
}
