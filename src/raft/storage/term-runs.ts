import { assert, requirePresent } from '../../lib/assert.ts';
import type { TermRun } from '../core/log.ts';
import { type LogIndex, TERM_ZERO, type Term } from '../model/brands.ts';

/** The terms of all entries in a log, run-length encoded. */
export class TermRuns {
  readonly #runs: TermRun[];

  /** `base` holds the index and term of the entry before the log's first entry; undefined if that term is unknown. */
  constructor(base: TermRun | undefined) {
    this.#runs = base === undefined ? [] : [base];
  }

  /** The term of the last entry. For an empty log, the term of the entry before it, or 0 if that is unknown. */
  get lastTerm(): Term {
    return this.#runs.at(-1)?.term ?? TERM_ZERO;
  }

  /** Records the term of the next entry. Terms never decrease (§5.3). */
  append(index: LogIndex, term: Term): void {
    if (term === this.lastTerm) return;
    assert(term > this.lastTerm, `The term of entry ${index} decreases from ${this.lastTerm} to ${term}`);
    this.#runs.push({ firstIndex: index, term });
  }

  truncateFrom(index: LogIndex): void {
    while ((this.#runs.at(-1)?.firstIndex ?? 0) >= index) this.#runs.pop();
  }

  getTermAt(index: LogIndex): Term {
    let low = 0;
    let high = this.#runs.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (requirePresent(this.#runs[middle], 'term run').firstIndex <= index) low = middle + 1;
      else high = middle;
    }
    return requirePresent(this.#runs[low - 1], 'term of an entry').term;
  }

  list(): readonly TermRun[] {
    return [...this.#runs];
  }
}
