import { findPartitionPoint } from '../browse/columns.ts';

/**
 * Finds the entries that later ones have replaced, in an append-only log that retains both. Raft reuses an index only
 * after truncating the log there, so a repeated index also replaces all higher ones.
 */
export class OverwriteTracker {
  /**
   * The entries that reuse an earlier index. Both positions and indexes ascend, because a rollback to a lower index
   * supersedes earlier rollbacks.
   */
  readonly #rollbacks: { readonly position: number; readonly index: bigint }[] = [];
  #lastIndex = 0n;

  /** Records an entry. Call it for every entry, in order. Positions can be any ascending numbers. */
  observe(position: number, index: bigint): void {
    if (index <= this.#lastIndex) {
      while ((this.#rollbacks.at(-1)?.index ?? -1n) >= index) this.#rollbacks.pop();
      this.#rollbacks.push({ position, index });
    }
    this.#lastIndex = index;
  }

  isOverwritten(position: number, index: bigint): boolean {
    const next = findPartitionPoint(
      this.#rollbacks.length,
      (i) => (this.#rollbacks[i]?.position ?? 0) <= position,
    );
    return (this.#rollbacks[next]?.index ?? index + 1n) <= index;
  }
}
