import { findPartitionPoint } from '../browse/columns.ts';

/**
 * Finds the entries that later ones have replaced, in an append-only log that retains both. Raft reuses an index only
 * after truncating the log there, so a repeated index also replaces all higher ones.
 */
export class OverwriteTracker {
  /**
   * The rollbacks: entries whose index is not higher than that of the preceding entry. The list is sorted by both
   * position and index, because each rollback removes the earlier ones with the same or a higher index.
   */
  readonly #rollbacks: { readonly position: number; readonly index: bigint }[] = [];
  #lastIndex = 0n;

  /**
   * Records an entry. Call it for every entry, in file order. `position` is any ascending number that locates the
   * entry, such as its row.
   */
  observe(position: number, index: bigint): void {
    if (index <= this.#lastIndex) {
      while ((this.#rollbacks.at(-1)?.index ?? -1n) >= index) this.#rollbacks.pop();
      this.#rollbacks.push({ position, index });
    }
    this.#lastIndex = index;
  }

  /** Whether a later entry has replaced the one at `position`: the first rollback after it has the same or a lower index. */
  isOverwritten(position: number, index: bigint): boolean {
    const nextRollbackNumber = findPartitionPoint(
      this.#rollbacks.length,
      (i) => (this.#rollbacks[i]?.position ?? 0) <= position,
    );
    return (this.#rollbacks[nextRollbackNumber]?.index ?? index + 1n) <= index;
  }
}
