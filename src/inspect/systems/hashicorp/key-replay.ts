import { encodeUtf8, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { pluralize } from '../../../lib/text/pluralize.ts';
import { quoteValue } from '../../../lib/text/quote.ts';
import type { LogEntry, RequestedChange } from '../foreign-entry.ts';
import type {
  ForeignChange,
  ForeignEffect,
  ForeignItem,
  ForeignReplay,
  ForeignReplayOptions,
} from '../foreign-replay.ts';
import { copyOrFingerprint } from '../foreign-replay.ts';

interface StoredItem {
  readonly value: Uint8Array;
  /** The index of the entry that wrote the value; 0 if unknown. */
  readonly index: bigint;
  /**
   * Set if the write was a check-and-set whose success the log cannot confirm: the index that it expected the key to
   * have.
   */
  readonly assumedPreviousIndex?: bigint | undefined;
}

const CONDITION_HELD = 'its condition held';

/** Replays the key changes in the log of Vault, Nomad or another program built on hashicorp/raft. */
export class KeyReplay implements ForeignReplay {
  readonly #items = new Map<string, StoredItem>();
  readonly #isRequested: (key: string) => boolean;
  /** The keys whose state is known. Undefined if the log starts at its first entry, because then all keys are known. */
  readonly #seenKeys: Set<string> | undefined;

  constructor({ isComplete, isRequested }: ForeignReplayOptions) {
    this.#seenKeys = isComplete ? undefined : new Set();
    this.#isRequested = isRequested;
  }

  apply({ index, foreign }: LogEntry): ForeignEffect {
    const payload = foreign?.payload;
    const requestedChanges = payload?.changes ?? [];
    const timeField =
      payload?.timeMs === undefined ? {} : { time: { timeMs: payload.timeMs, precision: 'exact' as const } };
    const conditions = requestedChanges.filter(({ ifIndex }) => ifIndex !== undefined);
    const isAssumed = conditions.some((condition) => !this.#isKnown(condition));
    const hasFailedCondition = conditions.some(({ key, ifIndex }) => {
      const item = this.#items.get(key);
      // Two conditional writes cannot both replace the same version, so this one fails if it expects the same index
      // as the last.
      if (item?.assumedPreviousIndex !== undefined && ifIndex !== item.index)
        return ifIndex === item.assumedPreviousIndex;
      return this.#isSeen(key) && ifIndex !== (item?.index ?? 0n);
    });
    if (hasFailedCondition) return { changes: [], refusal: 'its condition was false', ...timeField };
    return {
      changes: requestedChanges.flatMap((change) => this.#applyChange(change, index, isAssumed)),
      ...timeField,
    };
  }

  /** Sets a key directly, as when loading a saved state. */
  restore(key: string, value: Uint8Array, index: bigint, assumedPreviousIndex?: bigint): void {
    this.#items.set(key, {
      value: copyOrFingerprint(value, this.#isRequested(key)),
      index,
      assumedPreviousIndex,
    });
  }

  *listItems(): Generator<ForeignItem> {
    for (const key of [...this.#items.keys()].sort()) {
      const item = this.#items.get(key);
      if (item === undefined) continue;
      const descriptionField =
        tryDecodeUtf8(item.value) === undefined ? { words: formatStoredValue(item.value) } : {};
      yield { key, value: item.value, revision: Number(item.index) || undefined, ...descriptionField };
    }
  }

  #isSeen(key: string): boolean {
    return this.#seenKeys?.has(key) !== false;
  }

  /** Whether a key's state is known. An assumed write counts as confirmed if a client's condition names its index. */
  #isKnown({ key, ifIndex }: RequestedChange): boolean {
    const item = this.#items.get(key);
    return this.#isSeen(key) && (item?.assumedPreviousIndex === undefined || item.index === ifIndex);
  }

  #applyChange(change: RequestedChange, index: bigint, isAssumed: boolean): readonly ForeignChange[] {
    const { op, key, covers, isRead } = change;
    if (isRead === true) return [];
    if (!op.startsWith('delete')) return [this.#put(change, index, isAssumed)];
    const keys = covers === undefined ? [key] : [...this.#items.keys()].filter(covers);
    return keys.flatMap((each) => {
      const isKnown = this.#isKnown({ ...change, key: each });
      const before = this.#items.get(each);
      this.#items.delete(each);
      if (isAssumed) this.#seenKeys?.delete(each);
      else this.#seenKeys?.add(each);
      if (before === undefined && isKnown) return [];
      return [
        {
          key: each,
          before: (isKnown && before?.value) || null,
          after: null,
          assumption: isAssumed ? CONDITION_HELD : isKnown ? undefined : 'it existed',
          describe: () => ({ text: 'DELETED' }),
        },
      ];
    });
  }

  #put(change: RequestedChange, index: bigint, isAssumed: boolean): ForeignChange {
    const { key, value, bytes = encodeUtf8(value), ifIndex = -1n } = change;
    const isKnown = this.#isKnown(change);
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
    return { key, before, after: bytes, assumption: isAssumed ? CONDITION_HELD : undefined, describe };
  }
}

/** Formats a value as quoted text or, if it is binary like the encrypted values of Vault and Nomad, as its size. */
export function formatStoredValue(value: Uint8Array): string {
  const text = tryDecodeUtf8(value);
  return text === undefined ? pluralize(value.length, 'byte') : quoteValue(text);
}
