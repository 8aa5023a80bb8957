import { RaftError } from '../../../lib/errors.ts';

/**
 * Finds the index that a log had reached at a given time: the index just before the first entry with a later
 * timestamp. Timestamps come from the leader's clock. An entry without one has the time of the preceding entry.
 * Native logs and backups share this search. Foreign logs use `LogTimes`, because their times may be estimates.
 */
export class TimeSearch {
  readonly timeMs: number;
  /** The index of the last entry whose own timestamp is at or before `timeMs`; 0n if there is none. */
  lastTimestampedIndex = 0n;
  /** Each index after which the timestamps pass `timeMs`. There are several if the clock went backwards. */
  readonly #candidateIndexes: bigint[] = [];
  #isPastTarget = false;

  constructor(timeMs: number) {
    this.timeMs = timeMs;
  }

  /** Whether the last observed timestamp is later than `timeMs`. */
  get isPastTarget(): boolean {
    return this.#isPastTarget;
  }

  /** Skips the entries that a snapshot replaces. If `timeMs` falls among them, no index is recorded. */
  resumeAfterSnapshot(snapshotTimeMs: number): void {
    this.#isPastTarget = snapshotTimeMs > this.timeMs;
  }

  /** Records the next entry that has a timestamp. */
  observe(index: bigint, entryTimeMs: number): void {
    const isPastTarget = entryTimeMs > this.timeMs;
    if (!isPastTarget) this.lastTimestampedIndex = index;
    else if (!this.#isPastTarget) this.#candidateIndexes.push(index - 1n);
    this.#isPastTarget = isPastTarget;
  }

  /** Records the last index of the log, which is a candidate unless the log has already passed `timeMs`. */
  observeEnd(lastIndex: bigint): void {
    if (!this.#isPastTarget) this.#candidateIndexes.push(lastIndex);
  }

  /** Returns the index at `timeMs`; undefined if it is among missing entries. Throws `usage` if there are several. */
  findIndex(suggestedIndexFlag: string): bigint | undefined {
    if (this.#candidateIndexes.length <= 1) return this.#candidateIndexes[0];
    throw new RaftError(
      'usage',
      `The clock jumped backward, so this time occurs more than once in the log: after index ${this.#candidateIndexes.join(', ')}.`,
      { suggestions: [`Choose one of them: ${suggestedIndexFlag} INDEX`] },
    );
  }
}
