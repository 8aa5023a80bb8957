import { findPartitionPoint } from '../index/columns.ts';

/**
 * Finds the entries that later ones have replaced, in an append-only log that retains both. Raft reuses an index only
 * after truncating the log there, so a repeated index also replaces all higher ones.
 */
export class OverwriteTracker {
  /**
   * A rewind is an entry whose index is not higher than that of the preceding entry. This list is sorted by both
   * position and index, because adding a rewind drops the earlier rewinds with the same or a higher index.
   */
  readonly #rewinds: { readonly position: number; readonly index: bigint }[] = [];
  #lastIndex = 0n;

  /** Call this for every entry, in file order. `position` is any ascending number, such as the entry's row. */
  observe(position: number, index: bigint): void {
    if (index <= this.#lastIndex) {
      while ((this.#rewinds.at(-1)?.index ?? -1n) >= index) this.#rewinds.pop();
      this.#rewinds.push({ position, index });
    }
    this.#lastIndex = index;
  }

  /** Whether the entry at `position` was replaced: the next rewind goes back to its `index` or lower. */
  isOverwritten(position: number, index: bigint): boolean {
    const nextRewindNumber = findPartitionPoint(
      this.#rewinds.length,
      (i) => (this.#rewinds[i]?.position ?? 0) <= position,
    );
    return (this.#rewinds[nextRewindNumber]?.index ?? index + 1n) <= index;
  }
}
