import { createNumberColumn, findPartitionPoint } from '../../log/index/columns.ts';
import type { ReplayedEntry } from '../../log/replay/log-replay.ts';

/** `changed` means that the entry changed a key, its deadline, or the holder of a lock. */
export type Outcome = 'changed' | 'unchanged' | 'unknown';

/** The outcome of each replayed entry of a native log. It takes 8 bytes for an unchanged entry, and none for others. */
export class EntryOutcomes {
  lastIndex = 0n;
  /** A replay that starts at a snapshot does not see the entries before it. */
  #firstIndex = 1n;
  readonly #unchangedIndexes = createNumberColumn();

  /** Ignores an entry that an earlier replay has added. */
  add({ frame: { index }, effect }: ReplayedEntry): void {
    if (index <= this.lastIndex) return;
    if (index > this.lastIndex + 1n) this.#firstIndex = index;
    this.lastIndex = index;
    const hasOtherEffect = ('lock' in effect && effect.lock) || effect.touched;
    if (effect.changes.length === 0 && !hasOtherEffect) this.#unchangedIndexes.push(Number(index));
  }

  find(index: bigint): Outcome {
    if (index > this.lastIndex || index < this.#firstIndex) return 'unknown';
    const indexes = this.#unchangedIndexes;
    const position = findPartitionPoint(indexes.length, (i) => indexes.at(i) < index);
    return position < indexes.length && indexes.at(position) === Number(index) ? 'unchanged' : 'changed';
  }
}
