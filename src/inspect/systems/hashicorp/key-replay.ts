import { encodeUtf8, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import type { KeyStateItem } from '../../replay/key-state.ts';
import type { LogEntry, RequestedChange } from '../foreign-entry.ts';
import type { ForeignChange, ForeignEffect, ForeignReplay, ForeignReplayOptions } from '../foreign-replay.ts';
import { copyOrFingerprint, formatStoredValue } from '../foreign-replay.ts';

interface StoredItem {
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
  readonly #items = new Map<string, StoredItem>();
  readonly #needsValue: (key: string) => boolean;
  /** The keys whose value or absence the log has shown; undefined if the replay knows all keys. */
  readonly #seenKeys: Set<string> | undefined;

  constructor({ isComplete, needsValue }: ForeignReplayOptions) {
    this.#seenKeys = isComplete ? undefined : new Set();
    this.#needsValue = needsValue;
  }

  apply({ index, foreign }: LogEntry, isUncertain = false): ForeignEffect {
    const requestedChanges = foreign?.payload.changes ?? [];
    const conditionalChanges = requestedChanges.filter(({ ifIndex }) => ifIndex !== undefined);
    const isAssumed = isUncertain || conditionalChanges.some((condition) => !this.#isKeyStateKnown(condition));
    const hasFailedCondition = conditionalChanges.some(({ key, ifIndex }) => {
      const item = this.#items.get(key);
      // Only one check-and-set can replace a version. If the assumed write expected the same index, this entry fails.
      if (item?.assumedPreviousIndex !== undefined && ifIndex !== item.modifyIndex)
        return ifIndex === item.assumedPreviousIndex;
      return this.#isSeen(key) && ifIndex !== (item?.modifyIndex ?? 0n);
    });
    if (hasFailedCondition) return { changes: [], refusal: 'its condition was false' };
    return { changes: requestedChanges.flatMap((change) => this.#applyChange(change, index, isAssumed)), isUncertain };
  }

  /** Sets a key without reporting a change, as when loading a saved state. */
  restore(key: string, value: Uint8Array, index: bigint, assumedPreviousIndex?: bigint): void {
    this.#items.set(key, {
      value: copyOrFingerprint(value, this.#needsValue(key)),
      modifyIndex: index,
      assumedPreviousIndex,
    });
  }

  *listItems(): Generator<KeyStateItem> {
    for (const key of [...this.#items.keys()].sort()) {
      const item = this.#items.get(key);
      if (item === undefined) continue;
      // `words` is the description that is shown in place of a binary value.
      const descriptionField = tryDecodeUtf8(item.value) === undefined ? { words: formatStoredValue(item.value) } : {};
      yield { key, value: item.value, revision: Number(item.modifyIndex) || undefined, ...descriptionField };
    }
  }

  #isSeen(key: string): boolean {
    return this.#seenKeys?.has(key) !== false;
  }

  /** Whether a key's state is known. A change that expects an assumed write's index shows that the write succeeded. */
  #isKeyStateKnown({ key, ifIndex }: RequestedChange): boolean {
    const item = this.#items.get(key);
    return this.#isSeen(key) && (item?.assumedPreviousIndex === undefined || item.modifyIndex === ifIndex);
  }

  #applyChange(change: RequestedChange, index: bigint, isAssumed: boolean): readonly ForeignChange[] {
    const { op, key, isInDeletedRange, isRead } = change;
    if (isRead === true) return [];
    if (!op.startsWith('delete')) return [this.#put(change, index, isAssumed)];
    const keys = isInDeletedRange === undefined ? [key] : [...this.#items.keys()].filter(isInDeletedRange);
    return keys.flatMap((deletedKey) => {
      const isKnown = this.#isKeyStateKnown({ ...change, key: deletedKey });
      const before = this.#items.get(deletedKey);
      this.#items.delete(deletedKey);
      if (isAssumed) this.#seenKeys?.delete(deletedKey);
      else this.#seenKeys?.add(deletedKey);
      if (before === undefined && isKnown) return [];
      const assumption = isAssumed ? CONDITION_ASSUMPTION : isKnown ? undefined : 'it existed';
      const describe = () => ({ text: 'DELETED' });
      return [{ key: deletedKey, before: (isKnown && before?.value) || null, after: null, assumption, describe }];
    });
  }

  #put(change: RequestedChange, index: bigint, isAssumed: boolean): ForeignChange {
    const { key, value, bytes = encodeUtf8(value), ifIndex = -1n } = change;
    const isKnown = this.#isKeyStateKnown(change);
    const before = (isKnown && this.#items.get(key)?.value) || null;
    const verb = isKnown ? 'created' : 'written';
    this.#seenKeys?.add(key);
    this.restore(key, bytes, index, isAssumed ? ifIndex : undefined);
    const describe = () => ({
      text:
        before === null
          ? `${verb}: ${formatStoredValue(bytes)}`
          : `${formatStoredValue(before)} -> ${formatStoredValue(bytes)}`,
      isCreation: isKnown && before === null,
    });
    return { key, before, after: bytes, assumption: isAssumed ? CONDITION_ASSUMPTION : undefined, describe };
  }
}
