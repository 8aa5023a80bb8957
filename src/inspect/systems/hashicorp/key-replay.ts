import { encodeUtf8, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { pluralize } from '../../../lib/text/pluralize.ts';
import { quoteValue } from '../../../lib/text/quote.ts';
import type { KeyChange, LogEntry } from '../foreign-entry.ts';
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
  /** Set if the write was conditional and the log cannot confirm it: the index that the key had to have before. */
  readonly assumedFrom?: bigint | undefined;
}

const CONDITION_HELD = 'its condition held';

/** Replays the key changes in the log of Vault, Nomad or another program built on hashicorp/raft. */
export class KeyReplay implements ForeignReplay {
  readonly #items = new Map<string, StoredItem>();
  readonly #isWanted: (key: string) => boolean;
  /** The keys whose state is known. Undefined if the log starts at its first entry, because then all keys are known. */
  readonly #seenKeys: Set<string> | undefined;

  constructor({ isWhole, isWanted }: ForeignReplayOptions) {
    this.#seenKeys = isWhole ? undefined : new Set();
    this.#isWanted = isWanted;
  }

  apply({ index, foreign }: LogEntry): ForeignEffect {
    const payload = foreign?.payload;
    const requested = payload?.changes ?? [];
    const time =
      payload?.timeMs === undefined ? {} : { time: { timeMs: payload.timeMs, is: 'exact' as const } };
    const conditions = requested.filter(({ ifIndex }) => ifIndex !== undefined);
    const isAssumed = conditions.some((condition) => !this.#isKnown(condition));
    const hasFailedCondition = conditions.some(({ key, ifIndex }) => {
      const item = this.#items.get(key);
      // Two conditional writes cannot both replace the same version.
      if (item?.assumedFrom !== undefined && ifIndex !== item.index) return ifIndex === item.assumedFrom;
      return this.#isSeen(key) && ifIndex !== (item?.index ?? 0n);
    });
    if (hasFailedCondition) return { changes: [], refusal: 'its condition was false', ...time };
    return { changes: requested.flatMap((change) => this.#applyChange(change, index, isAssumed)), ...time };
  }

  /** Sets a key directly, as when loading a saved state. */
  restore(key: string, value: Uint8Array, index: bigint, assumedFrom?: bigint): void {
    this.#items.set(key, { value: copyOrFingerprint(value, this.#isWanted(key)), index, assumedFrom });
  }

  *listItems(): Generator<ForeignItem> {
    for (const key of [...this.#items.keys()].sort()) {
      const item = this.#items.get(key);
      if (item === undefined) continue;
      const words = tryDecodeUtf8(item.value) === undefined ? { words: formatStoredValue(item.value) } : {};
      yield { key, value: item.value, revision: Number(item.index) || undefined, ...words };
    }
  }

  #isSeen(key: string): boolean {
    return this.#seenKeys?.has(key) !== false;
  }

  /** Whether a key's state is known. An assumed write counts as confirmed if a client's condition names its index. */
  #isKnown({ key, ifIndex }: KeyChange): boolean {
    const item = this.#items.get(key);
    return this.#isSeen(key) && (item?.assumedFrom === undefined || item.index === ifIndex);
  }

  #applyChange(change: KeyChange, index: bigint, isAssumed: boolean): readonly ForeignChange[] {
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
          assumes: isAssumed ? CONDITION_HELD : isKnown ? undefined : 'it existed',
          describe: () => ({ words: 'DELETED' }),
        },
      ];
    });
  }

  #put(change: KeyChange, index: bigint, isAssumed: boolean): ForeignChange {
    const { key, value, bytes = encodeUtf8(value), ifIndex = -1n } = change;
    const isKnown = this.#isKnown(change);
    const before = (isKnown && this.#items.get(key)?.value) || null;
    const verb = isKnown ? 'created' : 'written';
    this.#seenKeys?.add(key);
    this.restore(key, bytes, index, isAssumed ? ifIndex : undefined);
    const describe = () => ({
      words:
        before === null
          ? `${verb}: ${formatStoredValue(bytes)}`
          : `${formatStoredValue(before)} -> ${formatStoredValue(bytes)}`,
      isCreation: isKnown && before === null,
    });
    return { key, before, after: bytes, assumes: isAssumed ? CONDITION_HELD : undefined, describe };
  }
}

/** Formats a value as quoted text or, if it is binary like the encrypted values of Vault and Nomad, as its size. */
export function formatStoredValue(value: Uint8Array): string {
  const text = tryDecodeUtf8(value);
  return text === undefined ? pluralize(value.length, 'byte') : quoteValue(text);
}
