import { requirePresent } from '../../lib/assert.ts';
import { estimateTextBytes } from '../../lib/bytes.ts';
import { hashText } from '../../lib/hash.ts';
import { LEASE_KEYS_MAX } from '../../lib/limits.ts';
import { type Linked, LinkedList } from '../../lib/linked-list.ts';
import { SortedKeys } from '../../lib/sorted-keys.ts';
import type { LeaseTimes, ListedLock, LockHolder, LockState } from '../../raft/model/lock.ts';
import { addKey, countKeys, type LeaseKeys, listKeys, removeKey } from './lease-keys.ts';
import type { KvProblem } from './protocol.ts';

/** Estimated memory, excluding strings. For a lease, it includes the leader's expiry timer and a snapshot's copy. */
const LEASE_OVERHEAD_BYTES = 500;
const KEY_OVERHEAD_BYTES = 100;
const LOCK_OVERHEAD_BYTES = 700;

const LISTED_WAITERS_MAX = 10;

/** The replicated state of a lease. Only the leader tracks how much of its TTL remains. */
export interface LeaseRecord {
  /** The index of the entry that created the lease. */
  readonly id: number;
  readonly ttlMs: number;
  /** Marks a lease that exists only to give keys a TTL. It is removed with its last key. */
  readonly isForKeys?: true;
  /** The caller that the lease belongs to, if its credential was scoped. */
  readonly scopedCaller?: string | undefined;
  /** The lock that the lease holds or waits for. */
  readonly claim?: Claim;
  /** Set once the lease holds the lock that it claims: its slot, its fencing token, and the time of the grant. */
  readonly grant?: Pick<LockHolder, 'slot' | 'token' | 'sinceMs'>;
}

/** A request for a lock. `slots` is how many leases can hold the lock at once. */
interface Claim {
  readonly lock: string;
  readonly owner: string;
  readonly slots: number;
}

/** A lease in a snapshot. */
export interface SavedLease extends LeaseRecord {
  readonly keys: readonly string[];
}

/** The owner of a lease table. Read `leaseTable` at each use, because restoring a snapshot replaces the table. */
export interface LeaseStore {
  readonly leaseTable: LeaseTable;
}

/** The entry that is being applied. */
export interface AppliedEntry {
  readonly index: number;
  readonly timeMs: number;
}

interface LockRecord {
  readonly slots: number;
  /** The id of the lease that holds each taken slot, by slot number (from 1). */
  readonly leaseIdBySlot: Map<number, number>;
  readonly waiterByLease: Map<number, Waiter>;
  /** The waiters in order of arrival. */
  readonly queue: LinkedList<Waiter>;
}

interface Waiter extends Linked<Waiter> {
  readonly lease: LeaseRecord;
}

/**
 * The leases of the key-value store, with their keys and locks. A fencing token is the index of the entry that
 * granted the lock. Each entry grants at most one lock, so no two holders get the same token.
 */
export class LeaseTable {
  readonly #leases = new Map<number, LeaseRecord>();
  /** Has the same ids as `#leases`, in the same order. */
  readonly #keysByLease = new Map<number, LeaseKeys>();
  readonly #leaseByKey = new Map<string, number>();
  readonly #locks = new Map<string, LockRecord>();
  readonly #sortedLockNames = new SortedKeys();
  readonly #lockNameByToken = new Map<number, string>();
  /**
   * The creation time of each lease, by id. No command may depend on these times, because snapshots and the state hash
   * omit them. Adding them there would need a new cluster feature level.
   */
  readonly #createdAtMsByLease = new Map<number, number>();
  #hash = 0;
  #bytes = 0;

  constructor(saved: Iterable<SavedLease> = []) {
    for (const { keys, ...lease } of saved) {
      this.#add(lease);
      for (const key of keys) this.attach(key, lease.id);
    }
  }

  /** The leases by id, oldest first. */
  get leases(): ReadonlyMap<number, LeaseRecord> {
    return this.#leases;
  }

  /** The sum of the hashes of all leases and their keys. 0 without leases, to match older releases' state hash. */
  get hash(): number {
    return this.#hash;
  }

  /** The estimated memory use. Only the leader's size limit depends on it, so releases may estimate it differently. */
  get bytes(): number {
    return this.#bytes;
  }

  get lockCount(): number {
    return this.#locks.size;
  }

  /** Creates a lease. If it claims a lock with a free slot, it acquires the lock immediately. */
  begin(
    properties: Pick<LeaseRecord, 'ttlMs' | 'isForKeys' | 'claim'>,
    entry: AppliedEntry,
    scopedCaller?: string,
  ): void {
    this.#add({ id: entry.index, ...properties, ...(scopedCaller !== undefined && { scopedCaller }) });
    this.#createdAtMsByLease.set(entry.index, entry.timeMs);
    if (properties.claim !== undefined) this.#grantNextWaiter(properties.claim.lock, entry);
  }

  /** Removes a lease and passes its lock to the next waiter. Returns the lease's keys, which the caller must delete. */
  end(lease: LeaseRecord, entry: AppliedEntry): readonly string[] {
    const keys = listKeys(this.#getKeys(lease.id));
    for (const key of keys) this.detach(key);
    // An `isForKeys` lease is already removed with its last key.
    if (this.#leases.has(lease.id)) this.#remove(lease);
    if (lease.claim !== undefined) this.#grantNextWaiter(lease.claim.lock, entry);
    return keys;
  }

  /** Returns the id of the lease that a key is attached to, if any. */
  leaseOf(key: string): number | undefined {
    return this.#leaseByKey.get(key);
  }

  /** Returns why a client cannot attach these keys to a lease, or undefined if it can. */
  whyNotAttach(keys: readonly string[], id: number, scopedCaller?: string): KvProblem | undefined {
    const lease = findLease(this, id, scopedCaller);
    // Refuse an `isForKeys` lease: a transaction could delete its last key, which removes the lease, and then use it.
    if (lease === undefined || lease.isForKeys)
      return { code: 'no-lease', message: `lease ${id} has ended, or was not granted to a client` };
    const keyCount = countKeys(this.#getKeys(id)) + keys.filter((key) => this.leaseOf(key) !== id).length;
    return keyCount > LEASE_KEYS_MAX
      ? { code: 'lease-full', message: `a lease has at most ${LEASE_KEYS_MAX} keys` }
      : undefined;
  }

  /** Attaches a key to a lease, detaching it from any previous one. */
  attach(key: string, id: number): void {
    const previousId = this.leaseOf(key);
    if (previousId === id) return;
    // Overwrite the entry in `#leaseByKey`. If it were deleted first, V8 would walk over all its deleted predecessors.
    if (previousId !== undefined) this.#removeFromLease(key, previousId);
    this.#keysByLease.set(id, addKey(this.#getKeys(id), key));
    this.#leaseByKey.set(key, id);
    this.#addToHash(hashText(id, key));
    this.#bytes += KEY_OVERHEAD_BYTES + estimateTextBytes(key);
  }

  detach(key: string): void {
    const id = this.leaseOf(key);
    if (id === undefined) return;
    this.#leaseByKey.delete(key);
    this.#removeFromLease(key, id);
  }

  /** Returns the holder details (owner, slot, fencing token) of a lease, or undefined if it holds no lock. */
  holder(id: number): LockHolder | undefined {
    const { claim, grant } = this.#leases.get(id) ?? {};
    return claim && grant && { owner: claim.owner, lease: id, ...grant };
  }

  /** Returns when a lease was created (`beganMs`) and when it acquired its lock (`sinceMs`), if known. */
  times(id: number): LeaseTimes {
    const grant = this.#leases.get(id)?.grant;
    // The id and the token are log indexes. If they are equal, one entry created the lease and granted the lock.
    const beganMs = grant?.token === id ? grant.sinceMs : this.#createdAtMsByLease.get(id);
    return { beganMs, sinceMs: grant?.sinceMs };
  }

  isHeld(lock: string, token: number): boolean {
    return this.#lockNameByToken.get(token) === lock;
  }

  isWaiting(id: number): boolean {
    const { claim, grant } = this.#leases.get(id) ?? {};
    return claim !== undefined && grant === undefined;
  }

  /** Returns undefined if the lock is not held. Unlike `lock`, it takes constant time. */
  getOccupancy(name: string): { readonly slots: number; readonly isFull: boolean } | undefined {
    const lock = this.#locks.get(name);
    return lock && { slots: lock.slots, isFull: lock.leaseIdBySlot.size === lock.slots };
  }

  /** Returns the state of a lock, or undefined if it is not held. */
  lock(name: string): LockState | undefined {
    const lock = this.#locks.get(name);
    if (lock === undefined) return undefined;
    const holders = [...lock.leaseIdBySlot.values()].flatMap((id) => this.holder(id) ?? []);
    return {
      name,
      slots: lock.slots,
      holders: holders.sort((a, b) => a.slot - b.slot),
      waiting: lock.waiterByLease.size,
    };
  }

  /** Adds the first waiters. Only for queries: the lock in a response to a command is replicated, and cannot change. */
  nameWaiters(state: LockState): ListedLock {
    const waiters = [];
    let next = this.#locks.get(state.name)?.queue.oldest;
    for (; next !== undefined && waiters.length < LISTED_WAITERS_MAX; next = next.newer) {
      const { id, claim } = next.lease;
      waiters.push({ owner: claim?.owner ?? '', lease: id, sinceMs: this.times(id).beganMs });
    }
    return waiters.length === 0 ? state : { ...state, waiters };
  }

  /** Returns up to `limit` locks whose names begin with `prefix` and sort after `after`, in name order. */
  locks(limit: number, prefix = '', after = ''): readonly LockState[] {
    const locks: LockState[] = [];
    for (const name of this.#sortedLockNames.iterateFrom(after > prefix ? after : prefix)) {
      if (locks.length === limit || !name.startsWith(prefix)) break;
      if (name !== after) locks.push(requirePresent(this.lock(name), 'a listed lock'));
    }
    return locks;
  }

  /** Returns a copy of the leases for a snapshot, unaffected by later commands. */
  save(): readonly SavedLease[] {
    return [...this.saveLazily()];
  }

  /** Like `save`, but copies only flat lists up front, which is fast even for a million leases. */
  saveLazily(): Iterable<SavedLease> & { readonly length: number } {
    const leases = [...this.#leases.values()];
    const keyLists = [...this.#keysByLease.values()].map(listKeys);
    return {
      length: leases.length,
      *[Symbol.iterator]() {
        for (const [position, lease] of leases.entries()) yield { ...lease, keys: keyLists[position] ?? [] };
      },
    };
  }

  #getKeys(id: number): LeaseKeys {
    return requirePresent(this.#keysByLease.get(id), 'the keys of a lease');
  }

  #removeFromLease(key: string, id: number): void {
    this.#addToHash(-hashText(id, key));
    this.#bytes -= KEY_OVERHEAD_BYTES + estimateTextBytes(key);
    const keys = removeKey(this.#getKeys(id), key);
    this.#keysByLease.set(id, keys);
    const lease = this.#leases.get(id);
    if (countKeys(keys) === 0 && lease?.isForKeys) this.#remove(lease);
  }

  #add(lease: LeaseRecord): void {
    const { id, claim, grant } = lease;
    this.#leases.set(id, lease);
    this.#keysByLease.set(id, this.#keysByLease.get(id) ?? []);
    this.#addToHash(hashLease(lease));
    this.#bytes += estimateLeaseBytes(lease);
    if (claim === undefined) return;
    const lock = this.#locks.get(claim.lock) ?? this.#createLock(claim);
    if (grant === undefined) addWaiter(lock, lease);
    else {
      lock.leaseIdBySlot.set(grant.slot, id);
      this.#lockNameByToken.set(grant.token, claim.lock);
    }
  }

  #remove(lease: LeaseRecord): void {
    const { id, claim, grant } = lease;
    this.#leases.delete(id);
    this.#keysByLease.delete(id);
    this.#createdAtMsByLease.delete(id);
    this.#addToHash(-hashLease(lease));
    this.#bytes -= estimateLeaseBytes(lease);
    const lock = claim && this.#locks.get(claim.lock);
    if (lock === undefined) return;
    if (grant === undefined) removeWaiter(lock, id);
    else {
      lock.leaseIdBySlot.delete(grant.slot);
      this.#lockNameByToken.delete(grant.token);
    }
  }

  #createLock({ lock: name, slots }: Claim): LockRecord {
    const lock: LockRecord = { slots, leaseIdBySlot: new Map(), waiterByLease: new Map(), queue: new LinkedList() };
    this.#locks.set(name, lock);
    this.#sortedLockNames.add(name);
    this.#bytes += LOCK_OVERHEAD_BYTES;
    return lock;
  }

  /** Grants a free slot to the first waiter. Deletes the lock if it has neither holders nor waiters. */
  #grantNextWaiter(name: string, { index, timeMs }: AppliedEntry): void {
    const lock = requirePresent(this.#locks.get(name), 'a claimed lock');
    const { slots, leaseIdBySlot, queue } = lock;
    const waitingLease = queue.oldest?.lease;
    if (waitingLease === undefined && leaseIdBySlot.size === 0) {
      this.#locks.delete(name);
      this.#sortedLockNames.remove(name);
      this.#bytes -= LOCK_OVERHEAD_BYTES;
    }
    if (waitingLease === undefined || leaseIdBySlot.size === slots) return;
    let slot = 1;
    while (leaseIdBySlot.has(slot)) slot++;
    removeWaiter(lock, waitingLease.id);
    this.#addToHash(-hashLease(waitingLease));
    this.#bytes -= estimateLeaseBytes(waitingLease);
    this.#add({ ...waitingLease, grant: { slot, token: index, sinceMs: timeMs } });
  }

  #addToHash(delta: number): void {
    this.#hash = (this.#hash + delta) >>> 0;
  }
}

/** A scoped caller finds only its own leases. Any other caller finds all. */
export function findLease(
  { leases }: LeaseTable,
  id: number,
  scopedCaller: string | undefined,
): LeaseRecord | undefined {
  const lease = leases.get(id);
  return scopedCaller === undefined || lease?.scopedCaller === scopedCaller ? lease : undefined;
}

function addWaiter({ waiterByLease, queue }: LockRecord, lease: LeaseRecord): void {
  const waiter = { lease, older: undefined, newer: undefined };
  waiterByLease.set(lease.id, waiter);
  queue.append(waiter);
}

function removeWaiter({ waiterByLease, queue }: LockRecord, id: number): void {
  queue.remove(requirePresent(waiterByLease.get(id), 'a waiting lease'));
  waiterByLease.delete(id);
}

/** Estimates a lease's memory. The lock name counts for every lease, because each has its own copy. */
/** What is freed if a key loses its lease, and was the last key of that lease. */
export function estimateAttachmentBytes(key: string): number {
  return LEASE_OVERHEAD_BYTES + KEY_OVERHEAD_BYTES + estimateTextBytes(key);
}

function estimateLeaseBytes({ claim, scopedCaller }: LeaseRecord): number {
  const claimBytes = claim ? estimateTextBytes(claim.lock) + estimateTextBytes(claim.owner) : 0;
  return LEASE_OVERHEAD_BYTES + claimBytes + (scopedCaller ? estimateTextBytes(scopedCaller) : 0);
}

function hashLease({ id, ttlMs, claim, grant, scopedCaller }: LeaseRecord): number {
  const hash = hashText(id, [ttlMs, claim?.lock, grant?.slot, grant?.token].join());
  return scopedCaller === undefined ? hash : hashText(hash, scopedCaller);
}
