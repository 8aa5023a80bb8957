// Compact column storage, for indexing logs with millions of rows.

import { assert, requirePresent } from '../../../lib/assert.ts';

/** A fixed-size chunk of a column, in any typed array. */
interface Page<T> {
  [position: number]: T;
}

/** A column grows a page at a time, so existing values are never copied. */
const VALUES_PER_PAGE = 65_536;

/** A growable list of numbers in typed arrays: 8 bytes a value, where objects would take several times as much. */
class Column<T extends number | bigint> {
  readonly #createPage: (length: number) => Page<T>;
  readonly #pages: Page<T>[] = [];
  #length = 0;

  constructor(createPage: (length: number) => Page<T>) {
    this.#createPage = createPage;
  }

  get length(): number {
    return this.#length;
  }

  at(position: number): T {
    // Indexing calls this for every entry, so the message must not need formatting.
    assert(position >= 0 && position < this.#length, 'The position is outside the column');
    const page = requirePresent(this.#pages[Math.floor(position / VALUES_PER_PAGE)], 'a page of a column');
    return requirePresent(page[position % VALUES_PER_PAGE], 'a value of a column');
  }

  push(value: T): void {
    const positionInPage = this.#length % VALUES_PER_PAGE;
    if (positionInPage === 0) this.#pages.push(this.#createPage(VALUES_PER_PAGE));
    const page = requirePresent(this.#pages[this.#pages.length - 1], 'a page of a column');
    page[positionInPage] = value;
    this.#length++;
  }

  truncate(length: number): void {
    if (length >= this.#length) return;
    this.#length = length;
    this.#pages.length = Math.ceil(length / VALUES_PER_PAGE);
  }
}

/** Creates a column for integers up to 2^53. */
export function createNumberColumn(): Column<number> {
  return new Column((length) => new Float64Array(length));
}

/** A run-length encoded column, for values such as terms. A run is a series of consecutive rows with the same value. */
export class RunLengthColumn {
  readonly #firstRows = createNumberColumn();
  readonly #values = new Column<bigint>((length) => new BigUint64Array(length));

  get runCount(): number {
    return this.#firstRows.length;
  }

  getRunStartRow(runNumber: number): number {
    return this.#firstRows.at(runNumber);
  }

  /** Returns the value of a row; undefined if `row` is before the first run. */
  findValue(row: number): bigint | undefined {
    const runNumber = this.findRun(row);
    return runNumber < 0 ? undefined : this.#values.at(runNumber);
  }

  /** Returns the number of the run that contains `row`, or -1 if `row` is before the first run. */
  findRun(row: number): number {
    return findPartitionPoint(this.#firstRows.length, (runNumber) => this.#firstRows.at(runNumber) <= row) - 1;
  }

  /** Sets the value from `row` on. Rows must be added in ascending order. */
  add(row: number, value: bigint): void {
    if (this.runCount > 0 && this.#values.at(this.runCount - 1) === value) return;
    this.#firstRows.push(row);
    this.#values.push(value);
  }

  /** Removes the runs that begin at `row` or later. */
  truncate(row: number): void {
    const runCount = this.findRun(row - 1) + 1;
    this.#firstRows.truncate(runCount);
    this.#values.truncate(runCount);
  }
}

/** Binary search: returns the first position for which `isBefore` is false, or `length` if there is none. */
export function findPartitionPoint(length: number, isBefore: (position: number) => boolean): number {
  let low = 0;
  let high = length;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (isBefore(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
