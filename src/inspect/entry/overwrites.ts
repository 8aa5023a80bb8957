import { findPartitionPoint } from '../browse/columns.ts';

/**
 * Finds the entries that later ones have replaced, in a log that keeps them all. Raft writes an index again only after it
 * has removed everything from there on.
 */
export class Overwrites {
  /**
   * The entries that go back to an earlier index. Positions and indexes both rise, because an entry that goes back
   * further replaces the ones before it.
   */
  readonly #returns: { readonly position: number; readonly index: bigint }[] = [];
  #last = 0n;

  /** Call it for each entry in order. Positions are any numbers that rise. */
  see(position: number, index: bigint): void {
    if (index <= this.#last) {
      while ((this.#returns.at(-1)?.index ?? 0n) >= index) this.#returns.pop();
      this.#returns.push({ position, index });
    }
    this.#last = index;
  }

  isOverwritten(position: number, index: bigint): boolean {
    const next = findPartitionPoint(
      this.#returns.length,
      (i) => (this.#returns[i]?.position ?? 0) <= position,
    );
    return (this.#returns[next]?.index ?? index + 1n) <= index;
  }
}
