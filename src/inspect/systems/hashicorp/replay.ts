import { encodeUtf8, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { pluralize } from '../../../lib/text/counted.ts';
import { quoteValue } from '../../../lib/text/quoted-value.ts';
import type { KeyChange, LogEntry } from '../foreign-entry.ts';
import type {
  ForeignChange,
  ForeignEffect,
  ForeignItem,
  ForeignReplay,
  ReplayStart,
} from '../foreign-replay.ts';
import { keptValue } from '../kept-value.ts';

interface Item {
  readonly value: Uint8Array;
  /** The entry that wrote it; 0n if it is not known. */
  readonly index: bigint;
  /** Written only if the key had this index before, which no entry has shown. */
  readonly assumedFrom?: bigint | undefined;
}

const CONDITION_HELD = 'its condition held';

/** Applies the changes of keys in the log of Vault, Nomad or another program on hashicorp/raft. */
export class KeyReplay implements ForeignReplay {
  readonly #items = new Map<string, Item>();
  readonly #isWanted: (key: string) => boolean;
  /** Keys whose state is known. Undefined if the log begins with its first entry: then all are. */
  readonly #seen: Set<string> | undefined;

  constructor({ isWhole, isWanted }: ReplayStart) {
    this.#seen = isWhole ? undefined : new Set();
    this.#isWanted = isWanted;
  }

  apply({ index, foreign }: LogEntry): ForeignEffect {
    const payload = foreign?.payload;
    const asked = payload?.changes ?? [];
    const time =
      payload?.timeMs === undefined ? {} : { time: { timeMs: payload.timeMs, is: 'exact' as const } };
    const conditions = asked.filter(({ ifIndex }) => ifIndex !== undefined);
    const isAssumed = conditions.some((condition) => !this.#isKnown(condition));
    const isFalse = conditions.some(({ key, ifIndex }) => {
      const item = this.#items.get(key);
      // Two writes cannot both replace the same one.
      if (item?.assumedFrom !== undefined && ifIndex !== item.index) return ifIndex === item.assumedFrom;
      return this.#isSeen(key) && ifIndex !== (item?.index ?? 0n);
    });
    if (isFalse) return { changes: [], refusal: 'its condition was false', ...time };
    return { changes: asked.flatMap((change) => this.#change(change, index, isAssumed)), ...time };
  }

  /** Puts a key as it was saved. */
  restore(key: string, value: Uint8Array, index: bigint, assumedFrom?: bigint): void {
    this.#items.set(key, { value: keptValue(value, this.#isWanted(key)), index, assumedFrom });
  }

  *items(): Generator<ForeignItem> {
    for (const key of [...this.#items.keys()].sort()) {
      const item = this.#items.get(key);
      if (item === undefined) continue;
      const words = tryDecodeUtf8(item.value) === undefined ? { words: shown(item.value) } : {};
      yield { key, value: item.value, revision: Number(item.index) || undefined, ...words };
    }
  }

  #isSeen(key: string): boolean {
    return this.#seen?.has(key) !== false;
  }

  /** Whether the key is known. If its last change is in doubt, a client that gives the index of that confirms it. */
  #isKnown({ key, ifIndex }: KeyChange): boolean {
    const item = this.#items.get(key);
    return this.#isSeen(key) && (item?.assumedFrom === undefined || item.index === ifIndex);
  }

  #change(change: KeyChange, index: bigint, isAssumed: boolean): readonly ForeignChange[] {
    const { op, key, covers, isRead } = change;
    if (isRead === true) return [];
    if (!op.startsWith('delete')) return [this.#put(change, index, isAssumed)];
    const keys = covers === undefined ? [key] : [...this.#items.keys()].filter(covers);
    return keys.flatMap((each) => {
      const isKnown = this.#isKnown({ ...change, key: each });
      const before = this.#items.get(each);
      this.#items.delete(each);
      if (isAssumed) this.#seen?.delete(each);
      else this.#seen?.add(each);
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
    this.#seen?.add(key);
    this.restore(key, bytes, index, isAssumed ? ifIndex : undefined);
    const describe = () => ({
      words: before === null ? `${verb}: ${shown(bytes)}` : `${shown(before)} -> ${shown(bytes)}`,
    });
    return { key, before, after: bytes, assumes: isAssumed ? CONDITION_HELD : undefined, describe };
  }
}

/** A value for people: Vault encrypts them, and so does Nomad. */
export function shown(value: Uint8Array): string {
  const text = tryDecodeUtf8(value);
  return text === undefined ? pluralize(value.length, 'byte') : quoteValue(text);
}
