import { RaftError } from '../../lib/errors.ts';

/**
 * Finds the index that a log had reached at a given time: the last index before the first later entry. Entries carry
 * the leader's clock; one without a timestamp inherits that of the preceding entry.
 */
export class TimeSearch {
  readonly timeMs: number;
  /** The index of the last entry whose own timestamp is at or before `timeMs`; 0n if there is none. */
  timedIndex = 0n;
  /** The indexes after which the log passed `timeMs`. There are several if the clock went backwards. */
  readonly #candidates: bigint[] = [];
  #isPast = false;

  constructor(timeMs: number) {
    this.timeMs = timeMs;
  }

  /** Whether the last observed timestamp is later than `timeMs`. */
  get isPast(): boolean {
    return this.#isPast;
  }

  /** Continues after a snapshot taken at `snapshotMs`. The entries before it are missing, so this adds no candidate. */
  resumeAt(snapshotMs: number): void {
    this.#isPast = snapshotMs > this.timeMs;
  }

  /** Records the next entry that has a timestamp. */
  observe(index: bigint, entryMs: number): void {
    const isPast = entryMs > this.timeMs;
    if (!isPast) this.timedIndex = index;
    else if (!this.#isPast) this.#candidates.push(index - 1n);
    this.#isPast = isPast;
  }

  /** Records the last index of the log, which is a candidate unless the log has already passed `timeMs`. */
  observeEnd(lastIndex: bigint): void {
    if (!this.#isPast) this.#candidates.push(lastIndex);
  }

  /** Returns the index, or undefined if it is among missing entries. Throws `usage`, suggesting `indexFlag`, if there are several. */
  findIndex(indexFlag: string): bigint | undefined {
    if (this.#candidates.length <= 1) return this.#candidates[0];
    throw new RaftError(
      'usage',
      `The clock went back, so the log was at this time more than once: after index ${this.#candidates.join(', ')}.`,
      { suggestions: [`Choose one of them: ${indexFlag} INDEX`] },
    );
  }
}
