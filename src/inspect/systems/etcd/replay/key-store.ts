import { compareBigInts } from '../../../../lib/bigint.ts';
import { compareBytes } from '../../../../lib/bytes.ts';
import { SortedKeys } from '../../../../lib/sorted-keys.ts';
import { keptValue } from '../../kept-value.ts';
import { type BinaryKey, type Compare, isIn, type KeyRange, NO_KEY } from '../request.ts';

export interface StoredKey {
  readonly value: Uint8Array;
  /** The revision that created the key, after it last did not exist. */
  readonly createRevision: number;
  /** The revision that last changed it. */
  readonly modRevision: number;
  /** The number of changes since then. */
  readonly version: number;
  /** 0n for none. */
  readonly lease: bigint;
}

/**
 * Whether something is so in a log whose first entries are gone. `assumed`: the client had seen that it was, and no later entry
 * shows a change.
 */
export type Truth = boolean | 'assumed' | 'unknown';

export interface StoreChange {
  readonly key: BinaryKey;
  /** Undefined if the key did not exist. */
  readonly before: StoredKey | undefined;
  readonly after: StoredKey | undefined;
  /** The revision that changed it before; undefined if it is not known. */
  readonly revisionBefore?: number | undefined;
  /** What the change depends on and no entry shows, as a clause. */
  readonly assumes?: string | undefined;
  /** Whether it took place is not known. `after` says nothing. */
  readonly isUnknown?: boolean;
  /** Only if keys that no entry has shown are deleted together: whether this is one of them. */
  readonly covers?: (key: BinaryKey) => boolean;
}

/** Stands for the value of a key that no entry has shown. */
export const UNKNOWN_VALUE: Uint8Array = new Uint8Array(0);

/** What conditions compare for a key that does not exist. */
const MISSING = { createRevision: 0, modRevision: 0, version: 0, lease: 0n };

/** The keys of an etcd server at one revision, with the leases that they hang on. */
export class KeyStore {
  revision = 1;
  /** Older revisions are gone. */
  #compacted = -1;
  readonly #items = new Map<BinaryKey, StoredKey>();
  readonly #sorted = new SortedKeys();
  /** Each with its keys. */
  readonly #leases = new Map<bigint, Set<BinaryKey>>();
  readonly #isWanted: (key: BinaryKey) => boolean;

  /** `isWanted` says whose values are kept whole. */
  constructor(isWanted: (key: BinaryKey) => boolean = () => true) {
    this.#isWanted = isWanted;
  }

  get size(): number {
    return this.#items.size;
  }

  /** The conditions and changes of another request follow. */
  beginRequest(): void {}

  has(key: BinaryKey): Truth {
    return this.#items.has(key);
  }

  get(key: BinaryKey): StoredKey | undefined {
    return this.#items.get(key);
  }

  /** The keys in a range, in order. */
  *keysIn(range: KeyRange): Generator<BinaryKey> {
    if (range.end === NO_KEY) {
      if (this.#items.has(range.key)) yield range.key;
      return;
    }
    for (const key of this.#sorted.from(range.key)) {
      if (!isIn(key as BinaryKey, range)) return;
      yield key as BinaryKey;
    }
  }

  /** Whether a condition holds for all keys of its range. A key that does not exist has no value. */
  holds(condition: Compare): Truth {
    const { target, result, value, key } = condition;
    const found = this.#itemsIn(condition);
    if (target === 'value') {
      const expected = this.#kept(key, value);
      return found.length > 0 && found.every((item) => isOrdered(compareBytes(item.value, expected), result));
    }
    return (found.length === 0 ? [MISSING] : found).every((item) =>
      isOrdered(compareBigInts(BigInt.asIntN(64, BigInt(item[target])), value), result),
    );
  }

  #itemsIn(range: KeyRange): readonly StoredKey[] {
    if (range.end !== NO_KEY) return [...this.keysIn(range)].flatMap((key) => this.#items.get(key) ?? []);
    // Nearly all conditions are about one key.
    const item = this.#items.get(range.key);
    return item === undefined ? [] : [item];
  }

  /** Sets a key at a revision. */
  put(key: BinaryKey, value: Uint8Array, lease: bigint, revision: number): StoreChange {
    const before = this.#items.get(key);
    const after = {
      value: value === before?.value ? value : this.#kept(key, value),
      createRevision: before?.createRevision ?? revision,
      modRevision: revision,
      version: (before?.version ?? 0) + 1,
      lease,
    };
    this.#items.set(key, after);
    if (before === undefined) this.#sorted.add(key);
    else if (before.lease !== lease) this.#leases.get(before.lease)?.delete(key);
    this.#leases.get(lease)?.add(key);
    return { key, before, after };
  }

  /** Puts a key as it was saved. */
  restore(key: BinaryKey, item: StoredKey): void {
    this.put(key, item.value, item.lease, item.modRevision);
    const { value } = this.#items.get(key) ?? item;
    this.#items.set(key, { ...item, value });
  }

  delete(key: BinaryKey): StoreChange {
    const before = this.#items.get(key);
    this.#items.delete(key);
    this.#sorted.remove(key);
    this.#leases.get(before?.lease ?? 0n)?.delete(key);
    return { key, before, after: undefined };
  }

  /** Deletes the keys in a range. */
  deleteIn(range: KeyRange): readonly StoreChange[] {
    return [...this.keysIn(range)].map((key) => this.delete(key));
  }

  /** Whether a request changed a key is not known, nor is the key from now on. */
  forget(key: BinaryKey): StoreChange {
    return { ...this.delete(key), isUnknown: true };
  }

  forgetIn(range: KeyRange, isMeant: (key: BinaryKey) => boolean): readonly StoreChange[] {
    return [...this.keysIn(range)].filter(isMeant).map((key) => this.forget(key));
  }

  /** A change took place only if something is so that no entry shows. */
  assume(change: StoreChange, assumes: string): StoreChange {
    return { ...change, assumes };
  }

  /** Removes the revisions before this one. */
  compact(revision: number): void {
    if (revision <= this.revision) this.#compacted = Math.max(this.#compacted, revision);
  }

  /** Whether a client can read the keys as they were at a revision; 0n is the newest. */
  canRead(revision: bigint): Truth {
    return revision === 0n || (revision >= this.#compacted && revision <= this.revision);
  }

  hasLease(id: bigint): Truth {
    return this.#leases.has(id);
  }

  grantLease(id: bigint): void {
    if (!this.#leases.has(id)) this.#leases.set(id, new Set());
  }

  /** The keys that hang on a lease, in order. */
  keysOn(lease: bigint): readonly BinaryKey[] {
    return [...(this.#leases.get(lease) ?? [])].sort();
  }

  /** Ends a lease, and returns the keys that hang on it. */
  revokeLease(id: bigint): readonly BinaryKey[] {
    const keys = this.keysOn(id);
    this.#leases.delete(id);
    return keys;
  }

  #kept(key: BinaryKey, value: Uint8Array): Uint8Array {
    return value === UNKNOWN_VALUE ? value : keptValue(value, this.#isWanted(key));
  }
}

function isOrdered(order: number, expected: Compare['result']): boolean {
  if (expected === '=') return order === 0;
  if (expected === '!=') return order !== 0;
  return expected === '>' ? order > 0 : order < 0;
}
