import { type LogEntry, qualifyKey, type RequestedChange } from '../../inspect/model/foreign-entry.ts';
import type {
  ForeignChange,
  ForeignEffect,
  ForeignReplay,
  ForeignReplayOptions,
} from '../../inspect/model/foreign-replay.ts';
import { copyOrFingerprint, formatStoredValue, isValueNeeded } from '../../inspect/model/foreign-replay.ts';
import type { KeyStateItem } from '../../inspect/model/key-state.ts';
import { EMPTY_BYTES, encodeUtf8, tryDecodeUtf8 } from '../../lib/bytes.ts';

interface StoredItem extends Pick<RequestedChange, 'key' | 'namespace' | 'lockId'> {
  readonly value: Uint8Array;
  /** The index of the entry that wrote the value; 0 if unknown. */
  readonly modifyIndex: bigint;
  /** Set only for an assumed write (see `KeyReplay`): the index that it expected this key to have, or -1 if none. */
  readonly assumedPreviousIndex?: bigint | undefined;
}

const CONDITION_ASSUMPTION = 'its condition held';

/**
 * Replays the key changes in the log of Vault, Nomad or another program built on hashicorp/raft. If the log does not
 * show a key's earlier state, a check-and-set on that key is taken to have succeeded: its write is "assumed".
 */
export class KeyReplay implements ForeignReplay {
  /** By key, with its namespace. */
  readonly #items = new Map<string, StoredItem>();
  readonly #options: ForeignReplayOptions;
  /** The keys whose value or absence the log has shown; undefined if the replay knows all keys. */
  readonly #seenKeys: Set<string> | undefined;

  constructor(options: ForeignReplayOptions) {
    this.#seenKeys = options.isComplete ? undefined : new Set();
    this.#options = options;
  }

  /** `isUncertain` marks a transaction of OpenBao that may have failed. Its writes are assumed. */
  apply({ index, foreign }: LogEntry, isUncertain = false): ForeignEffect {
    const requestedChanges = foreign?.payload.changes ?? [];
    const conditionalChanges = requestedChanges.filter(({ ifIndex }) => ifIndex !== undefined);
    const isAssumed = isUncertain || conditionalChanges.some((condition) => !this.#isKeyStateKnown(condition));
    const hasFailedCondition = conditionalChanges.some((change) => {
      const [key, { ifIndex }] = [qualifyKey(change), change];
      const item = this.#items.get(key);
      // Only one check-and-set can replace a version. If the assumed write expected the same index, this entry fails.
      if (item?.assumedPreviousIndex !== undefined && ifIndex !== item.modifyIndex)
        return ifIndex === item.assumedPreviousIndex;
      return this.#isSeen(key) && ifIndex !== (item?.modifyIndex ?? 0n);
    });
    if (hasFailedCondition) return { changes: [], refusal: 'its condition was false' };
    const refusal = requestedChanges.map((change) => this.#findLockConflict(change)).find(Boolean);
    if (refusal !== undefined) return { changes: [], refusal };
    return { changes: requestedChanges.flatMap((change) => this.#applyChange(change, index, isAssumed)), isUncertain };
  }

  /** Sets a key without reporting a change, as when loading a saved state. */
  restore(
    key: string,
    value: Uint8Array,
    modifyIndex: bigint,
    details: Pick<StoredItem, 'namespace' | 'lockId' | 'assumedPreviousIndex'> = {},
  ): void {
    const item = { ...details, key, modifyIndex };
    this.#items.set(qualifyKey(item), { ...item, value: copyOrFingerprint(value, isValueNeeded(item, this.#options)) });
  }

  *listItems(): Generator<KeyStateItem> {
    for (const id of [...this.#items.keys()].sort()) {
      const item = this.#items.get(id);
      if (item === undefined) continue;
      const { key, namespace, value, modifyIndex, lockId } = item;
      // `words` is the description that is shown in place of a binary value.
      const words = tryDecodeUtf8(value) === undefined ? formatStoredValue(value) : undefined;
      const lockField = lockId === undefined ? {} : { properties: { lock: 'held' } };
      yield { key, namespace, value, revision: Number(modifyIndex) || undefined, words, ...lockField };
    }
  }

  /** Returns why Nomad refuses a change: only the holder of its lock may write, delete or release a variable. */
  #findLockConflict(change: RequestedChange): string | undefined {
    if (!this.#isKeyStateKnown(change)) return undefined;
    const heldLockId = this.#items.get(qualifyKey(change))?.lockId;
    if (heldLockId === undefined) return change.op === 'lock-release' ? 'it was not locked' : undefined;
    const isHolder = change.lockId === heldLockId || (change.op === 'lock-release' && change.lockId === undefined);
    return isHolder ? undefined : 'another client holds the lock';
  }

  #isSeen(key: string): boolean {
    return this.#seenKeys?.has(key) !== false;
  }

  /** Whether a key's state is known. A change that expects an assumed write's index shows that the write succeeded. */
  #isKeyStateKnown(change: RequestedChange): boolean {
    const item = this.#items.get(qualifyKey(change));
    return (
      this.#isSeen(qualifyKey(change)) &&
      (item?.assumedPreviousIndex === undefined || item.modifyIndex === change.ifIndex)
    );
  }

  #applyChange(change: RequestedChange, index: bigint, isAssumed: boolean): readonly ForeignChange[] {
    if (change.isRead === true) return [];
    if (change.op === 'lock-release') return [this.#release(change, index)];
    if (!change.op.startsWith('delete')) return [this.#put(change, index, isAssumed)];
    const { key, namespace } = change;
    const id = qualifyKey(change);
    const isKnown = this.#isKeyStateKnown(change);
    const before = this.#items.get(id);
    this.#items.delete(id);
    if (isAssumed) this.#seenKeys?.delete(id);
    else this.#seenKeys?.add(id);
    if (before === undefined && isKnown) return [];
    const assumption = isAssumed ? CONDITION_ASSUMPTION : isKnown ? undefined : 'it existed';
    const describe = () => ({ text: 'DELETED' });
    return [{ key, namespace, before: (isKnown && before?.value) || null, after: null, assumption, describe }];
  }

  /** Releases a lock. The variable keeps its value, whatever the request contains. */
  #release(change: RequestedChange, index: bigint): ForeignChange {
    const item = this.#items.get(qualifyKey(change));
    if (item !== undefined) this.#items.set(qualifyKey(change), { ...item, lockId: undefined, modifyIndex: index });
    const assumption = this.#isKeyStateKnown(change) ? undefined : 'it held the lock';
    const describe = () => ({ text: '', suffix: 'lock released' });
    const { key, namespace } = change;
    return { key, namespace, before: item?.value ?? null, after: item?.value ?? EMPTY_BYTES, assumption, describe };
  }

  #put(change: RequestedChange, index: bigint, isAssumed: boolean): ForeignChange {
    const { key, namespace, lockId, value, bytes = encodeUtf8(value), ifIndex = -1n } = change;
    const isKnown = this.#isKeyStateKnown(change);
    const before = (isKnown && this.#items.get(qualifyKey(change))?.value) || null;
    const verb = isKnown ? 'created' : 'written';
    const isLockAssumed = lockId !== undefined && !isKnown;
    const assumption = isAssumed ? CONDITION_ASSUMPTION : isLockAssumed ? 'no other client held the lock' : undefined;
    this.#seenKeys?.add(qualifyKey(change));
    const assumedPreviousIndex = assumption === undefined ? undefined : ifIndex;
    this.restore(key, bytes, index, { namespace, lockId, assumedPreviousIndex });
    const describe = () => ({
      text:
        before === null
          ? `${verb}: ${formatStoredValue(bytes)}`
          : `${formatStoredValue(before)} -> ${formatStoredValue(bytes)}`,
      isCreation: isKnown && before === null,
      suffix: change.op === 'lock-acquire' ? 'lock acquired' : undefined,
    });
    return { key, namespace, before, after: bytes, assumption, describe };
  }
}
