import { requirePresent } from '../../lib/assert.ts';
import { hashText } from '../../lib/hash.ts';
import { LEASE_KEYS_MAX } from '../../lib/limits.ts';
import { SortedKeys } from '../../lib/sorted-keys.ts';
import { estimateTextBytes } from '../../lib/text/text-bytes.ts';
import type { LeaseTimes, LockHolder, LockState } from '../model/lock.ts';
import type { KvProblem } from './protocol.ts';

/**
 * The memory for a lease, for each of its keys, and for a lock, besides their names, in bytes. A lease also has a deadline on
 * the leader, and a copy while a snapshot is saved.
 */
const LEASE_BYTES = 500;
const KEY_BYTES = 100;
const LOCK_BYTES = 700;

/** What the nodes agree on about a lease. Only the leader knows how much of its time is left. */
export interface LeaseRecord {
  /** The index of the entry that began it. */
  readonly id: number;
  readonly ttlMs: number;
  /** It only limits the life of keys, so it ends with the last of them. */
  readonly isForKeys?: true;
  /** The lock that it holds or waits for. */
  readonly claim?: Claim;
  readonly grant?: Pick<LockHolder, 'slot' | 'token' | 'sinceMs'>;
}

interface Claim {
  readonly lock: string;
  readonly owner: string;
  readonly slots: number;
}

/** A lease in a snapshot. */
export interface SavedLease extends LeaseRecord {
  readonly keys: readonly string[];
}

/** The owner of a lease table. A restore replaces the table, so read it from here each time. */
export interface LeaseStore {
  readonly leaseTable: LeaseTable;
}

/** The entry that is being applied. */
export interface AppliedEntry {
  readonly index: number;
  readonly timeMs: number;
}

interface Lock {
  readonly slots: number;
  /** Ids of leases, by slot. */
  readonly holders: Map<number, number>;
  /** Ids of leases, in the order of their arrival. */
  readonly queue: Set<number>;
}

/**
 * The leases of the key-value store, with their keys and locks. An entry begins or ends at most one lease with a lock, so no
 * two holders get the same token.
 */
export class LeaseTable {
  readonly #leases = new Map<number, LeaseRecord>();
  readonly #keys = new Map<number, Set<string>>();
  readonly #leaseOfKey = new Map<string, number>();
  readonly #locks = new Map<string, Lock>();
  readonly #lockNames = new SortedKeys();
  /** By valid token, the name of its lock. */
  readonly #tokens = new Map<number, string>();
  /** By id. Snapshots and the hash of level 2 do not have these times, so no command may depend on them. */
  readonly #beganMs = new Map<number, number>();
  #hash = 0;
  #bytes = 0;

  constructor(saved: Iterable<SavedLease> = []) {
    for (const { keys, ...lease } of saved) {
      this.#add(lease);
      for (const key of keys) this.attach(key, lease.id);
    }
  }

  /** By id, the oldest first. */
  get leases(): ReadonlyMap<number, LeaseRecord> {
    return this.#leases;
  }

  /** A sum over everything here. It is 0 without leases, so that the state has the same hash as in older releases. */
  get hash(): number {
    return this.#hash;
  }

  /** An estimate of the memory. Only the leader's limit depends on it, so releases may differ in it. */
  get bytes(): number {
    return this.#bytes;
  }

  get lockCount(): number {
    return this.#locks.size;
  }

  /** Begins a lease. It gets the lock that it claims at once if a slot is free. */
  begin(terms: Pick<LeaseRecord, 'ttlMs' | 'isForKeys' | 'claim'>, entry: AppliedEntry): void {
    this.#add({ id: entry.index, ...terms });
    this.#beganMs.set(entry.index, entry.timeMs);
    if (terms.claim !== undefined) this.#passOn(terms.claim.lock, entry);
  }

  /** Ends a lease, and gives its lock to the next in the queue. Returns its keys, which must be deleted. */
  end(lease: LeaseRecord, entry: AppliedEntry): readonly string[] {
    const keys = [...(this.#keys.get(lease.id) ?? [])];
    this.#remove(lease);
    for (const key of keys) this.detach(key);
    if (lease.claim !== undefined) this.#passOn(lease.claim.lock, entry);
    return keys;
  }

  leaseOf(key: string): number | undefined {
    return this.#leaseOfKey.get(key);
  }

  /** Why a client cannot bind these keys to a lease. */
  whyNotAttach(keys: readonly string[], id: number): KvProblem | undefined {
    const lease = this.#leases.get(id);
    // One that only limits the life of keys could end in the middle of a transaction.
    if (lease === undefined || lease.isForKeys)
      return { code: 'no-lease', message: `lease ${id} has ended, or was not granted to a client` };
    const count = (this.#keys.get(id)?.size ?? 0) + keys.filter((key) => this.leaseOf(key) !== id).length;
    return count > LEASE_KEYS_MAX
      ? { code: 'lease-full', message: `a lease has at most ${LEASE_KEYS_MAX} keys` }
      : undefined;
  }

  /** Binds a key to a lease, instead of the one that it has. */
  attach(key: string, id: number): void {
    if (this.leaseOf(key) === id) return;
    this.detach(key);
    this.#keys.set(id, (this.#keys.get(id) ?? new Set<string>()).add(key));
    this.#leaseOfKey.set(key, id);
    this.#addToHash(hashText(id, key));
    this.#bytes += KEY_BYTES + estimateTextBytes(key);
  }

  detach(key: string): void {
    const id = this.leaseOf(key);
    if (id === undefined) return;
    this.#leaseOfKey.delete(key);
    this.#addToHash(-hashText(id, key));
    this.#bytes -= KEY_BYTES + estimateTextBytes(key);
    const keys = requirePresent(this.#keys.get(id), 'the keys of a lease');
    keys.delete(key);
    if (keys.size > 0) return;
    this.#keys.delete(id);
    const lease = this.#leases.get(id);
    if (lease?.isForKeys) this.#remove(lease);
  }

  /** Undefined if the lease does not hold a lock. */
  holder(id: number): LockHolder | undefined {
    const { claim, grant } = this.#leases.get(id) ?? {};
    return claim && grant && { owner: claim.owner, lease: id, ...grant };
  }

  times(id: number): LeaseTimes {
    const grant = this.#leases.get(id)?.grant;
    // A lock that was free is granted by the entry that begins its lease.
    const beganMs = grant?.token === id ? grant.sinceMs : this.#beganMs.get(id);
    return { beganMs, sinceMs: grant?.sinceMs };
  }

  isHeld(lock: string, token: number): boolean {
    return this.#tokens.get(token) === lock;
  }

  isWaiting(id: number): boolean {
    const { claim, grant } = this.#leases.get(id) ?? {};
    return claim !== undefined && grant === undefined;
  }

  /** Undefined if nobody holds it. */
  lock(name: string): LockState | undefined {
    const lock = this.#locks.get(name);
    if (lock === undefined) return undefined;
    const holders = [...lock.holders.values()].flatMap((id) => this.holder(id) ?? []);
    return {
      name,
      slots: lock.slots,
      holders: holders.sort((a, b) => a.slot - b.slot),
      waiting: lock.queue.size,
    };
  }

  /** At most `limit` locks with a prefix, in the order of their names, behind the name `after`. */
  locks(limit: number, prefix = '', after = ''): readonly LockState[] {
    const locks: LockState[] = [];
    for (const name of this.#lockNames.from(after > prefix ? after : prefix)) {
      if (locks.length === limit || !name.startsWith(prefix)) break;
      if (name !== after) locks.push(requirePresent(this.lock(name), 'a listed lock'));
    }
    return locks;
  }

  /** A copy that later commands do not change. */
  save(): readonly SavedLease[] {
    return [...this.#leases.values()].map((lease) => ({
      ...lease,
      keys: [...(this.#keys.get(lease.id) ?? [])],
    }));
  }

  #add(lease: LeaseRecord): void {
    const { id, claim, grant } = lease;
    this.#leases.set(id, lease);
    this.#addToHash(hashOf(lease));
    this.#bytes += estimateBytes(lease);
    if (claim === undefined) return;
    const lock = this.#locks.get(claim.lock) ?? this.#createLock(claim);
    if (grant === undefined) lock.queue.add(id);
    else {
      lock.holders.set(grant.slot, id);
      this.#tokens.set(grant.token, claim.lock);
    }
  }

  #remove(lease: LeaseRecord): void {
    const { id, claim, grant } = lease;
    this.#leases.delete(id);
    this.#beganMs.delete(id);
    this.#addToHash(-hashOf(lease));
    this.#bytes -= estimateBytes(lease);
    const lock = claim && this.#locks.get(claim.lock);
    if (grant === undefined) lock?.queue.delete(id);
    else {
      lock?.holders.delete(grant.slot);
      this.#tokens.delete(grant.token);
    }
  }

  #createLock({ lock: name, slots }: Claim): Lock {
    const lock: Lock = { slots, holders: new Map(), queue: new Set() };
    this.#locks.set(name, lock);
    this.#lockNames.add(name);
    this.#bytes += LOCK_BYTES;
    return lock;
  }

  /** Gives a free slot to the first in the queue. Forgets a lock that nobody wants. */
  #passOn(name: string, { index, timeMs }: AppliedEntry): void {
    const { slots, holders, queue } = requirePresent(this.#locks.get(name), 'a claimed lock');
    const [next] = queue;
    if (next === undefined && holders.size === 0) {
      this.#locks.delete(name);
      this.#lockNames.remove(name);
      this.#bytes -= LOCK_BYTES;
    }
    if (next === undefined || holders.size === slots) return;
    let slot = 1;
    while (holders.has(slot)) slot++;
    const waiting = requirePresent(this.#leases.get(next), 'a waiting lease');
    queue.delete(next);
    this.#addToHash(-hashOf(waiting));
    this.#bytes -= estimateBytes(waiting);
    this.#add({ ...waiting, grant: { slot, token: index, sinceMs: timeMs } });
  }

  #addToHash(part: number): void {
    this.#hash = (this.#hash + part) >>> 0;
  }
}

/** Each lease has its own copy of the name of its lock. */
function estimateBytes({ claim }: LeaseRecord): number {
  return LEASE_BYTES + (claim ? estimateTextBytes(claim.lock) + estimateTextBytes(claim.owner) : 0);
}

function hashOf({ id, ttlMs, claim, grant }: LeaseRecord): number {
  return hashText(id, [ttlMs, claim?.lock, grant?.slot, grant?.token].join());
}
