import { type BinaryKey, type Compare, isIn, type KeyRange, NO_KEY } from '../request.ts';
import { KeyStore, type StoreChange, type Truth, UNKNOWN_VALUE } from './key-store.ts';

const UNKNOWN = { value: UNKNOWN_VALUE, createRevision: 0, modRevision: 0, version: 0, lease: 0n };

/** Ranges that are remembered as empty. What was in older ones counts as unknown again. */
const EMPTIED_MAX = 1_000;

/**
 * The keys of a server whose first entries are gone. What no entry has shown is unknown, with one exception: a client that gives
 * the revision of a key has read it there, so only a later change of that key can have made it wrong. The revisions of the
 * changes are not known. Each key has the revision before its last change, which is lower.
 */
export class PartialStore extends KeyStore {
  /** The revisions that the conditions of this request gave. */
  readonly #given = new Map<BinaryKey, number>();
  readonly #deleted = new Set<BinaryKey>();
  /** Not known any more, also in an emptied range. */
  readonly #forgotten = new Set<BinaryKey>();
  /** Their last change took place only if something is so that no entry shows. */
  readonly #assumed = new Set<BinaryKey>();
  /** Whether leases exist that were granted or ended since. */
  readonly #leases = new Map<bigint, boolean>();
  #emptied: readonly KeyRange[] = [];

  override beginRequest(): void {
    if (this.#given.size > 0) this.#given.clear();
  }

  override has(key: BinaryKey): Truth {
    if (this.get(key) !== undefined) return this.#assumed.has(key) ? 'assumed' : true;
    return this.#isDeleted(key, this.#emptied) ? false : 'assumed';
  }

  #isDeleted(key: BinaryKey, emptied: readonly KeyRange[]): boolean {
    if (this.#deleted.has(key)) return true;
    return !this.#forgotten.has(key) && emptied.some((range) => isIn(key, range));
  }

  override *keysIn(range: KeyRange): Generator<BinaryKey> {
    if (range.end === NO_KEY) {
      if (this.has(range.key) !== false) yield range.key;
      return;
    }
    yield* super.keysIn(range);
    for (const key of this.#forgotten) if (isIn(key, range)) yield key;
  }

  override holds(condition: Compare): Truth {
    const { key, end, target, result, value } = condition;
    if (end !== NO_KEY) return 'unknown';
    const isThere = this.has(key);
    if (isThere === false) return super.holds(condition);
    const item = this.get(key);
    if (target === 'value')
      return isThere === true && item?.value !== UNKNOWN_VALUE ? super.holds(condition) : 'unknown';
    if (target === 'lease') return 'unknown';
    // The revisions and the version of a key that exists are at least 1.
    const least = isThere === true ? 1n : 0n;
    if (result === '<') return value <= least ? false : 'unknown';
    if (value < least) return result !== '=';
    if (target !== 'modRevision' || result !== '=') return 'unknown';
    const lastGiven = item?.modRevision ?? -1;
    if (Number(value) <= lastGiven) return false;
    this.#given.set(key, Number(value));
    return lastGiven > 0 ? true : 'assumed';
  }

  override put(key: BinaryKey, value: Uint8Array, lease: bigint): StoreChange {
    const { before, given } = this.#take(key);
    // The entry that granted it may be gone.
    if (lease !== 0n) super.grantLease(lease);
    const change = super.put(key, value, lease, given ?? this.get(key)?.modRevision ?? 0);
    return { ...change, before, revisionBefore: given };
  }

  override delete(key: BinaryKey): StoreChange {
    const { before, given } = this.#take(key);
    super.delete(key);
    this.#deleted.add(key);
    const isSure = before !== UNKNOWN || given !== undefined;
    const assumes = isSure ? undefined : 'it existed';
    return { key, before, after: undefined, revisionBefore: given, assumes };
  }

  override deleteIn(range: KeyRange): readonly StoreChange[] {
    const changes = super.deleteIn(range);
    if (range.end === NO_KEY) return changes;
    const others = this.#unseenIn(range);
    this.#emptied = [...this.#emptied, range].slice(-EMPTIED_MAX);
    return [{ ...others, assumes: 'it existed' }, ...changes];
  }

  override forget(key: BinaryKey): StoreChange {
    const change = { ...super.forget(key), assumes: undefined };
    this.#deleted.delete(key);
    this.#forgotten.add(key);
    return change;
  }

  override forgetIn(range: KeyRange, isMeant: (key: BinaryKey) => boolean): readonly StoreChange[] {
    const changes = super.forgetIn(range, isMeant);
    return range.end === NO_KEY ? changes : [{ ...this.#unseenIn(range), isUnknown: true }, ...changes];
  }

  override assume(change: StoreChange, assumes: string): StoreChange {
    if (change.after !== undefined) this.#assumed.add(change.key);
    // A key that may still exist is not known.
    else if (change.covers === undefined) this.forget(change.key);
    return super.assume(change, assumes);
  }

  /** Stands for the keys in a range that no entry has shown. */
  #unseenIn(range: KeyRange): StoreChange {
    const emptied = this.#emptied;
    const covers = (key: BinaryKey) =>
      isIn(key, range) && this.get(key) === undefined && !this.#isDeleted(key, emptied);
    return { key: range.key, before: UNKNOWN, after: undefined, covers };
  }

  /** What a key was, and the revision that the condition of this request gave. */
  #take(key: BinaryKey): Pick<StoreChange, 'before'> & { readonly given: number | undefined } {
    const isThere = this.has(key);
    const item = this.get(key);
    const asked = this.#given.get(key);
    // If the last change is in doubt, a client that has read a later revision than the one before it confirms it.
    const isConfirmed = asked !== undefined && (item?.modRevision ?? 0) > 0;
    const isKnown = isThere === true || isConfirmed;
    const given = isKnown || item === undefined ? asked : undefined;
    for (const keys of [this.#given, this.#deleted, this.#forgotten, this.#assumed]) keys.delete(key);
    if (isThere === false || asked === 0) return { before: undefined, given };
    return { before: isKnown ? item : UNKNOWN, given };
  }

  override hasLease(id: bigint): Truth {
    return this.#leases.get(id) ?? 'assumed';
  }

  override grantLease(id: bigint): void {
    super.grantLease(id);
    this.#leases.set(id, true);
  }

  override revokeLease(id: bigint): readonly BinaryKey[] {
    this.#leases.set(id, false);
    return super.revokeLease(id);
  }

  override canRead(revision: bigint): Truth {
    return revision === 0n || 'assumed';
  }
}
