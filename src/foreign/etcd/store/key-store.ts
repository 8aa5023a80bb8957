import type { BinaryKey } from '../../../inspect/model/binary-key.ts';
import { copyOrFingerprint } from '../../../inspect/model/foreign-replay.ts';
import { compareBytes } from '../../../lib/bytes.ts';
import { compareBigInts } from '../../../lib/math.ts';
import { SortedKeys } from '../../../lib/sorted-keys.ts';
import { type Compare, EMPTY_KEY, isKeyInRange, type KeyRange } from '../format/request.ts';
import { type StoredKey, ValueCache } from './value-cache.ts';

export type { StoredKey };

/**
 * A boolean that may be uncertain because the start of the log is missing. `assumed` means probably true: the
 * client's request presupposes it, and no available entry contradicts it.
 */
export type Certainty = boolean | 'assumed' | 'unknown';

export interface StoreChange {
  readonly key: BinaryKey;
  /** The key before the change; undefined if it did not exist. */
  readonly before: StoredKey | undefined;
  readonly after: StoredKey | undefined;
  /** The revision of the key's previous change; undefined if unknown. */
  readonly revisionBefore?: number | undefined;
  /** An assumption that the change depends on and the log cannot confirm, as a clause such as `it existed`. */
  readonly assumption?: string | undefined;
  /** Set if the log does not show whether the change took place. `after` is then meaningless. */
  readonly isUnknown?: boolean;
  /** Set on a change that stands for all keys of a range that no entry has named. Tests whether `key` is such a key. */
  readonly coversKey?: (key: BinaryKey) => boolean;
}

/** A sentinel for a value that does not appear in the available entries. Compare it by identity. */
export const UNKNOWN_VALUE: Uint8Array = new Uint8Array(0);

/** The values that transaction conditions compare against for a key that does not exist. */
const NONEXISTENT_KEY_FIELDS = { createRevision: 0, modRevision: 0, version: 0, lease: 0n };

/** An in-memory model of etcd's keys and leases. `PartialKeyStore` extends it for logs whose start is missing. */
export class KeyStore {
  revision = 1;
  readonly values = new ValueCache();
  /** The revision of the last compaction. Older revisions cannot be read. */
  #compactedRevision = -1;
  readonly #items = new Map<BinaryKey, StoredKey>();
  readonly #sortedKeys = new SortedKeys();
  readonly #keysByLease = new Map<bigint, Set<BinaryKey>>();
  readonly #needsFullValue: (key: BinaryKey, value: Uint8Array) => boolean;

  /** `needsFullValue` selects the keys whose values are stored in full. Other long values become a fingerprint. */
  constructor(needsFullValue: (key: BinaryKey, value: Uint8Array) => boolean = () => true) {
    this.#needsFullValue = needsFullValue;
  }

  get size(): number {
    return this.#items.size;
  }

  /** Marks the start of a request, so that a subclass can reset its per-request state. */
  beginRequest(): void {}

  has(key: BinaryKey): Certainty {
    return this.#items.has(key);
  }

  get(key: BinaryKey): StoredKey | undefined {
    return this.#items.get(key);
  }

  *listKeysInRange(range: KeyRange): Generator<BinaryKey> {
    // An empty `end` selects a single key.
    if (range.end === EMPTY_KEY) {
      if (this.#items.has(range.key)) yield range.key;
      return;
    }
    for (const key of this.#sortedKeys.iterateFrom(range.key)) {
      if (!isKeyInRange(key as BinaryKey, range)) return;
      yield key as BinaryKey;
    }
  }

  /** Whether a transaction condition holds for all keys in its range. A value comparison on a missing key is false. */
  evaluateCondition(condition: Compare): Certainty {
    const { target, operator, value, key } = condition;
    const items = this.#listItemsInRange(condition);
    if (target === 'value') {
      const expected = this.#toStoredForm(value, this.#needsFullValue(key, value));
      return items.length > 0 && items.every((item) => matchesComparison(compareBytes(item.value, expected), operator));
    }
    return (items.length === 0 ? [NONEXISTENT_KEY_FIELDS] : items).every((item) =>
      matchesComparison(compareBigInts(BigInt.asIntN(64, BigInt(item[target])), value), operator),
    );
  }

  #listItemsInRange(range: KeyRange): readonly StoredKey[] {
    if (range.end !== EMPTY_KEY) return [...this.listKeysInRange(range)].flatMap((key) => this.#items.get(key) ?? []);
    // Fast path: nearly all conditions test a single key.
    const item = this.#items.get(range.key);
    return item === undefined ? [] : [item];
  }

  put(key: BinaryKey, value: Uint8Array, lease: bigint, revision: number): StoreChange {
    const before = this.#items.get(key);
    const needsFullValue = this.#needsFullValue(key, value);
    const stored = {
      value: !needsFullValue && value === before?.value ? value : this.#toStoredForm(value, needsFullValue),
      createRevision: before?.createRevision ?? revision,
      modRevision: revision,
      version: (before?.version ?? 0) + 1,
      lease,
    };
    const after = needsFullValue ? this.values.adopt(stored, value) : stored;
    this.#items.set(key, after);
    if (before === undefined) this.#sortedKeys.add(key);
    else if (before.lease !== lease) this.#keysByLease.get(before.lease)?.delete(key);
    this.#keysByLease.get(lease)?.add(key);
    return { key, before, after };
  }

  /** Inserts a key from a saved database, preserving its revisions and version. */
  restore(key: BinaryKey, { value, lease, modRevision, createRevision, version }: StoredKey): void {
    Object.assign(this.put(key, value, lease, modRevision).after ?? {}, { createRevision, version });
  }

  /** Undoes a change. `item` must come from this store, because its value may be a fingerprint. */
  putBack(key: BinaryKey, item: StoredKey): void {
    this.put(key, item.value, item.lease, item.modRevision);
    this.#items.set(key, item);
  }

  delete(key: BinaryKey): StoreChange {
    const before = this.#items.get(key);
    this.#items.delete(key);
    this.#sortedKeys.remove(key);
    this.#keysByLease.get(before?.lease ?? 0n)?.delete(key);
    return { key, before, after: undefined };
  }

  deleteRange(range: KeyRange): readonly StoreChange[] {
    return [...this.listKeysInRange(range)].map((key) => this.delete(key));
  }

  /** Records that a request may or may not have changed `key`, so that its state is unknown from here on. */
  markUnknown(key: BinaryKey): StoreChange {
    return { ...this.delete(key), isUnknown: true };
  }

  markRangeUnknown(range: KeyRange, isAffected: (key: BinaryKey) => boolean): readonly StoreChange[] {
    return [...this.listKeysInRange(range)].filter(isAffected).map((key) => this.markUnknown(key));
  }

  /** Marks a change as depending on an assumption that the log cannot confirm. */
  markAssumed(change: StoreChange, assumption: string): StoreChange {
    return { ...change, assumption };
  }

  /** Makes the revisions before `revision` unreadable. */
  compact(revision: number): void {
    if (revision <= this.revision) this.#compactedRevision = Math.max(this.#compactedRevision, revision);
  }

  /** Whether a client can read at `revision`. 0n means the latest revision. */
  canReadAtRevision(revision: bigint): Certainty {
    return revision === 0n || (revision >= this.#compactedRevision && revision <= this.revision);
  }

  hasLease(id: bigint): Certainty {
    return this.#keysByLease.has(id);
  }

  grantLease(id: bigint): void {
    if (!this.#keysByLease.has(id)) this.#keysByLease.set(id, new Set());
  }

  listLeaseKeys(lease: bigint): readonly BinaryKey[] {
    return [...(this.#keysByLease.get(lease) ?? [])].sort();
  }

  /** Removes a lease and returns the keys that were attached to it. The caller deletes them. */
  revokeLease(id: bigint): readonly BinaryKey[] {
    const keys = this.listLeaseKeys(id);
    this.#keysByLease.delete(id);
    return keys;
  }

  #toStoredForm(value: Uint8Array, needsFullValue: boolean): Uint8Array {
    return value === UNKNOWN_VALUE ? value : copyOrFingerprint(value, needsFullValue);
  }
}

function matchesComparison(order: number, operator: Compare['operator']): boolean {
  if (operator === '=') return order === 0;
  if (operator === '!=') return order !== 0;
  return operator === '>' ? order > 0 : order < 0;
}
