import { assert, requirePresent } from '../../lib/assert.ts';

/** Any typed array. */
interface Page<T> {
  [position: number]: T;
}

/** A column grows by a page of this many values, and never copies the values that it has. */
const PAGE_VALUES = 65_536;

/**
 * A list of numbers in typed arrays. Seven million offsets take 56 MB, and several times that in an array of objects.
 */
export class Column<T extends number | bigint> {
  readonly #makePage: (length: number) => Page<T>;
  readonly #pages: Page<T>[] = [];
  #length = 0;

  constructor(makePage: (length: number) => Page<T>) {
    this.#makePage = makePage;
  }

  get length(): number {
    return this.#length;
  }

  at(position: number): T {
    assert(position >= 0 && position < this.#length, `No value at ${position} of ${this.#length}`);
    const page = requirePresent(this.#pages[Math.floor(position / PAGE_VALUES)], 'a page of a column');
    return requirePresent(page[position % PAGE_VALUES], 'a value of a column');
  }

  push(value: T): void {
    const at = this.#length % PAGE_VALUES;
    if (at === 0) this.#pages.push(this.#makePage(PAGE_VALUES));
    const page = requirePresent(this.#pages.at(-1), 'a page of a column');
    page[at] = value;
    this.#length++;
  }

  truncate(length: number): void {
    if (length >= this.#length) return;
    this.#length = length;
    this.#pages.length = Math.ceil(length / PAGE_VALUES);
  }
}

/** For numbers up to 2^53. */
export function numberColumn(): Column<number> {
  return new Column((length) => new Float64Array(length));
}

/** Values that are the same for many consecutive rows, such as terms. Only the start of each run is stored. */
export class Runs {
  readonly #rows = numberColumn();
  readonly #values = new Column<bigint>((length) => new BigUint64Array(length));

  get length(): number {
    return this.#rows.length;
  }

  /** The first row of a run. */
  rowOf(run: number): number {
    return this.#rows.at(run);
  }

  valueOf(run: number): bigint {
    return this.#values.at(run);
  }

  /** The run of a row; -1 before the first run. */
  runAt(row: number): number {
    return partition(this.#rows.length, (run) => this.#rows.at(run) <= row) - 1;
  }

  start(row: number, value: bigint): void {
    this.#rows.push(row);
    this.#values.push(value);
  }

  /** Removes the runs that begin at `row` or later. */
  truncate(row: number): void {
    const length = this.runAt(row - 1) + 1;
    this.#rows.truncate(length);
    this.#values.truncate(length);
  }
}

/**
 * Binary search: the first of `length` positions for which `isBefore` is false. It must be false for all later ones
 * too.
 */
export function partition(length: number, isBefore: (position: number) => boolean): number {
  let low = 0;
  let high = length;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (isBefore(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
