import type { BinaryKey } from '../../../inspect/model/binary-key.ts';
import { type Compare, EMPTY_KEY, isKeyInRange, type KeyRange } from '../format/request.ts';
import { type Certainty, KeyStore, type StoreChange, UNKNOWN_VALUE } from './key-store.ts';

/** A placeholder for a key whose value and revisions are unknown. */
const UNKNOWN_KEY_STATE = { value: UNKNOWN_VALUE, createRevision: 0, modRevision: 0, version: 0, lease: 0n };

/** How many deleted ranges are remembered. Keys in older ranges become unknown again. */
const DELETED_RANGES_MAX = 1_000;

/**
 * A key store for an etcd log whose first entries are missing.
 *
 * Nothing is known about a key until an entry names it. But a client that tests for a key's revision has read that
 * revision earlier. So such a condition counts as true, unless the log shows that the key has changed since.
 *
 * The revision that a change creates is unknown, so a key's `modRevision` holds a lower bound: the revision that the
 * key had before its last change.
 */
export class PartialKeyStore extends KeyStore {
  /** For each key, the revision that the current request's conditions expect it to have. */
  readonly #expectedRevisions = new Map<BinaryKey, number>();
  readonly #deletedKeys = new Set<BinaryKey>();
  /** Keys whose state has become unknown, even if they lie in one of `#deletedRanges`. */
  readonly #unknownKeys = new Set<BinaryKey>();
  /** Keys whose last change depends on an assumption that the log cannot confirm, with `#seenRevision` then. */
  readonly #assumedKeys = new Map<BinaryKey, number>();
  /** Keys with several revisions above their lower bound, of which a client may have read an outdated one. */
  readonly #ambiguousKeys = new Set<BinaryKey>();
  /** Whether each lease exists, for the leases granted or revoked in the available entries. */
  readonly #isLeaseAliveById = new Map<bigint, boolean>();
  #deletedRanges: readonly KeyRange[] = [];
  /** The highest revision that a client has compared. Any later change has a higher one. */
  #seenRevision = 0;
  /** Revisions from this one on were written within the log. */
  #loggedRevision = Number.POSITIVE_INFINITY;

  override beginRequest(): void {
    if (this.#expectedRevisions.size > 0) this.#expectedRevisions.clear();
  }

  override has(key: BinaryKey): Certainty {
    if (this.get(key) !== undefined) return this.#assumedKeys.has(key) ? 'assumed' : true;
    return this.#isKnownDeleted(key, this.#deletedRanges) ? false : 'assumed';
  }

  #isKnownDeleted(key: BinaryKey, deletedRanges: readonly KeyRange[]): boolean {
    if (this.#deletedKeys.has(key)) return true;
    return !this.#unknownKeys.has(key) && deletedRanges.some((range) => isKeyInRange(key, range));
  }

  override *listKeysInRange(range: KeyRange): Generator<BinaryKey> {
    if (range.end === EMPTY_KEY) {
      if (this.has(range.key) !== false) yield range.key;
      return;
    }
    yield* super.listKeysInRange(range);
    for (const key of this.#unknownKeys) if (isKeyInRange(key, range)) yield key;
  }

  override evaluateCondition(condition: Compare): Certainty {
    const { key, end, target, operator, value } = condition;
    // Only a condition on a single key can be evaluated: a range may contain unseen keys.
    if (end !== EMPTY_KEY) return 'unknown';
    const exists = this.has(key);
    if (exists === false) return super.evaluateCondition(condition);
    const item = this.get(key);
    if (target === 'value')
      return exists === true && item?.value !== UNKNOWN_VALUE ? super.evaluateCondition(condition) : 'unknown';
    if (target === 'lease') return 'unknown';
    // An existing key has revisions and a version of at least 1.
    const lowerBound = exists === true ? 1n : 0n;
    if (operator === '<') return value <= lowerBound ? false : 'unknown';
    if (value < lowerBound) return operator !== '=';
    if (target !== 'modRevision' || operator !== '=') return 'unknown';
    const supersededRevision = item?.modRevision ?? -1;
    // The key has changed since the client read this revision.
    if (Number(value) <= supersededRevision) return false;
    this.#seenRevision = Math.max(this.#seenRevision, Number(value));
    this.#expectedRevisions.set(key, Number(value));
    if (supersededRevision <= 0 || this.#ambiguousKeys.has(key)) return 'assumed';
    if (exists === true) this.#loggedRevision = Math.min(this.#loggedRevision, Number(value));
    return true;
  }

  override put(key: BinaryKey, value: Uint8Array, lease: bigint): StoreChange {
    const doubt = this.#doubtPreviousChange(key);
    const { before, revisionBefore } = this.#takePreviousState(key);
    // The entry that granted the lease may be among the missing ones.
    if (lease !== 0n) super.grantLease(lease);
    const change = super.put(key, value, lease, revisionBefore ?? this.get(key)?.modRevision ?? 0);
    return { ...change, before, revisionBefore, ...doubt };
  }

  override delete(key: BinaryKey): StoreChange {
    const doubt = this.#doubtPreviousChange(key);
    const { before, revisionBefore } = this.#takePreviousState(key);
    super.delete(key);
    this.#ambiguousKeys.delete(key);
    this.#deletedKeys.add(key);
    const isCertain = before !== UNKNOWN_KEY_STATE || revisionBefore !== undefined;
    const assumption = isCertain ? undefined : 'it existed';
    return { key, before, after: undefined, revisionBefore, assumption, ...doubt };
  }

  override deleteRange(range: KeyRange): readonly StoreChange[] {
    const changes = super.deleteRange(range);
    if (range.end === EMPTY_KEY) return changes;
    const unseenKeysChange = this.#createUnseenKeysChange(range);
    this.#deletedRanges = [...this.#deletedRanges, range].slice(-DELETED_RANGES_MAX);
    return [{ ...unseenKeysChange, assumption: 'it existed' }, ...changes];
  }

  override markUnknown(key: BinaryKey): StoreChange {
    const change = { ...super.markUnknown(key), assumption: undefined };
    this.#deletedKeys.delete(key);
    this.#unknownKeys.add(key);
    return change;
  }

  override markRangeUnknown(range: KeyRange, isAffected: (key: BinaryKey) => boolean): readonly StoreChange[] {
    const changes = super.markRangeUnknown(range, isAffected);
    return range.end === EMPTY_KEY
      ? changes
      : [{ ...this.#createUnseenKeysChange(range), isUnknown: true }, ...changes];
  }

  override markAssumed(change: StoreChange, assumption: string): StoreChange {
    if (change.after !== undefined) this.#assumedKeys.set(change.key, this.#seenRevision);
    // After an assumed delete, the key may still exist, so its state is unknown.
    else if (change.coversKey === undefined) this.markUnknown(change.key);
    return super.markAssumed(change, assumption);
  }

  /** Creates one change that stands for all keys in `range` that no entry has named. */
  #createUnseenKeysChange(range: KeyRange): StoreChange {
    const deletedRanges = this.#deletedRanges;
    const coversKey = (key: BinaryKey) =>
      isKeyInRange(key, range) && this.get(key) === undefined && !this.#isKnownDeleted(key, deletedRanges);
    return { key: range.key, before: UNKNOWN_KEY_STATE, after: undefined, coversKey };
  }

  /** Withholds the expected revision if it may be older than the key's last request, which it would seem to confirm. */
  #doubtPreviousChange(key: BinaryKey): Partial<StoreChange> | undefined {
    const [expected, seen] = [this.#expectedRevisions.get(key), this.#assumedKeys.get(key)];
    if (!expected) return undefined;
    const mayBeOlder = seen !== undefined && (expected <= seen || expected < this.#loggedRevision);
    return mayBeOlder || this.#unknownKeys.has(key)
      ? { before: UNKNOWN_KEY_STATE, revisionBefore: undefined }
      : undefined;
  }

  /** Returns a key's state and expected revision before a change, and clears its deleted, unknown and assumed marks. */
  #takePreviousState(key: BinaryKey): Pick<StoreChange, 'before'> & { readonly revisionBefore: number | undefined } {
    const exists = this.has(key);
    const item = this.get(key);
    const expectedRevision = this.#expectedRevisions.get(key);
    // A client that expects a newer revision has seen the key's last change. That confirms an assumed change.
    const isAmbiguous = expectedRevision === undefined || this.#ambiguousKeys.has(key);
    const isConfirmed = !isAmbiguous && (item?.modRevision ?? 0) > 0;
    const isKnown = exists === true || isConfirmed;
    const revisionBefore = !isAmbiguous && (isKnown || item === undefined) ? expectedRevision : undefined;
    if (isAmbiguous && exists !== false) this.#ambiguousKeys.add(key);
    for (const keys of [this.#expectedRevisions, this.#deletedKeys, this.#unknownKeys, this.#assumedKeys])
      keys.delete(key);
    if (exists === false || expectedRevision === 0) return { before: undefined, revisionBefore };
    return { before: isKnown ? item : UNKNOWN_KEY_STATE, revisionBefore };
  }

  override hasLease(id: bigint): Certainty {
    return this.#isLeaseAliveById.get(id) ?? 'assumed';
  }

  override grantLease(id: bigint): void {
    super.grantLease(id);
    this.#isLeaseAliveById.set(id, true);
  }

  override revokeLease(id: bigint): readonly BinaryKey[] {
    this.#isLeaseAliveById.set(id, false);
    return super.revokeLease(id);
  }

  override canReadAtRevision(revision: bigint): Certainty {
    return revision === 0n || 'assumed';
  }
}
