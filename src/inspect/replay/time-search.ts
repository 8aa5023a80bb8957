import { RaftError } from '../../lib/errors.ts';

/**
 * Finds the index that a log had reached at a given time: the index just before the first entry with a later
 * timestamp. Entries carry the leader's clock; one without a timestamp inherits that of the preceding entry.
 */
export class TimeSearch {
  readonly timeMs: number;
  /** The index of the last entry whose own timestamp is at or before `timeMs`; 0n if there is none. */
  lastTimestampedIndex = 0n;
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

  /**
   * Continues after a snapshot taken at `snapshotTimeMs`. The entries before it are missing, so this adds no
   * candidate.
   */
  resumeAt(snapshotTimeMs: number): void {
    this.#isPast = snapshotTimeMs > this.timeMs;
  }

  /** Records the next entry that has a timestamp. */
  observe(index: bigint, entryTimeMs: number): void {
    const isPast = entryTimeMs > this.timeMs;
    if (!isPast) this.lastTimestampedIndex = index;
    else if (!this.#isPast) this.#candidates.push(index - 1n);
    this.#isPast = isPast;
  }

  /** Records the last index of the log, which is a candidate unless the log has already passed `timeMs`. */
  observeEnd(lastIndex: bigint): void {
    if (!this.#isPast) this.#candidates.push(lastIndex);
  }

  /**
   * Returns the index at `timeMs`, or undefined if it is among missing entries. If there are several, throws `usage`
   * and suggests choosing one with the command-line flag `indexFlag`.
   */
  findIndex(indexFlag: string): bigint | undefined {
    if (this.#candidates.length <= 1) return this.#candidates[0];
    throw new RaftError(
      'usage',
      `The clock went back, so the log was at this time more than once: after index ${this.#candidates.join(', ')}.`,
      { suggestions: [`Choose one of them: ${indexFlag} INDEX`] },
    );
  }
}
