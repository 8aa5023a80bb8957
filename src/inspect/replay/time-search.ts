import { RaftError } from '../../lib/errors.ts';

/**
 * Finds the index at a time in a log whose entries carry the leader's clock: the last index before an entry that is later than
 * that time. An entry without a time counts as part of the one before it.
 */
export class TimeSearch {
  readonly timeMs: number;
  /** The last entry whose own time is not later than `timeMs`; 0n if there is none. */
  timedIndex = 0n;
  /** The indexes after which the log passed the time. There are several if the clock went back. */
  readonly #candidates: bigint[] = [];
  #isPast = false;

  constructor(timeMs: number) {
    this.timeMs = timeMs;
  }

  /** Whether the last time that was seen is later than `timeMs`. */
  get isPast(): boolean {
    return this.#isPast;
  }

  /** Continues after a snapshot that was taken at `snapshotMs`. The entries before it are missing, so it gives no candidate. */
  resumeAt(snapshotMs: number): void {
    this.#isPast = snapshotMs > this.timeMs;
  }

  /** Takes the next entry that has a time. */
  see(index: bigint, entryMs: number): void {
    const isPast = entryMs > this.timeMs;
    if (!isPast) this.timedIndex = index;
    else if (!this.#isPast) this.#candidates.push(index - 1n);
    this.#isPast = isPast;
  }

  /** Takes the last index of the log, which is a candidate unless the log is past the time. */
  seeEnd(lastIndex: bigint): void {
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
