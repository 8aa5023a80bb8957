import { numberColumn, partition } from './columns.ts';
import type { Extent, FoundIndex, IndexedRow, LogIndex, LogLookup } from './log-index.ts';
import { Pattern } from './pattern.ts';
import { matchingRows, STEP_ROWS } from './search.ts';

/** What was found in a part of the log. It counts once it is added. */
export interface FoundRows {
  /** The part that was looked at. */
  readonly from: number;
  readonly to: number;
  /** The places of the rows above those that were there, the nearest first, and of those below. */
  readonly above: readonly number[];
  readonly below: readonly number[];
  readonly cuts: number;
}

/**
 * The rows of a log that match a pattern, and its damage, so that nobody overlooks that. They are found step by step, from a
 * row on in both directions. `place` is the number of a row in the whole log.
 */
export class FilteredLog implements LogLookup {
  /** The place where it began. */
  readonly start: number;
  readonly #log: LogIndex;
  readonly #pattern: Pattern;
  /** The places of the rows that were found: those above the start, the nearest first, and those below. */
  #above = numberColumn();
  readonly #below = numberColumn();
  /** All between these places was looked at. */
  #from: number;
  #to: number;
  /** A step may have looked further. */
  #seenTo: number;
  /** How often rows that were looked at were replaced. */
  #cuts = 0;
  readonly #damages = new Set<number>();
  readonly #forget = (rowCount: number) => this.#cut(rowCount);

  /** Errors: `usage` for an invalid expression. */
  constructor(log: LogIndex, pattern: string, start: number) {
    this.#log = log;
    this.#pattern = new Pattern(pattern);
    this.#from = Math.min(start, log.rowCount);
    this.#to = this.#from;
    this.#seenTo = this.#from;
    this.start = this.#from;
    log.onCut.add(this.#forget);
  }

  /** Ends the connection with the whole log. */
  close(): void {
    this.#log.onCut.delete(this.#forget);
  }

  /** The part of the log that was looked at, from 0 to 1. */
  get done(): number {
    const { rowCount } = this.#log;
    return rowCount === 0 ? 1 : (this.#to - this.#from) / rowCount;
  }

  /** Whether the whole log was looked at. */
  get isWhole(): boolean {
    return this.#from === 0 && this.#to === this.#log.rowCount;
  }

  /** Looks at the next rows in both directions for some milliseconds. Errors: as `findRow`. */
  async find(limitMs: number): Promise<FoundRows> {
    const [untilMs, cuts] = [performance.now() + limitMs, this.#cuts];
    let [from, to] = [this.#from, this.#to];
    const above: number[] = [];
    const below: number[] = [];
    do {
      const next = Math.min(this.#log.rowCount, to + STEP_ROWS);
      this.#seenTo = next;
      below.push(...(await this.#look(to, next)));
      if (this.#cuts !== cuts) break;
      to = next;
      const previous = Math.max(0, from - STEP_ROWS);
      above.push(...(await this.#look(previous, from)).toReversed());
      from = previous;
    } while (this.#cuts === cuts && performance.now() < untilMs && (from > 0 || to < this.#log.rowCount));
    return { from, to, above, below, cuts };
  }

  /** The places of the rows to show from `from` to before `to`. */
  async #look(from: number, to: number): Promise<readonly number[]> {
    const matching = await matchingRows(this.#log, this.#pattern, { from, to });
    if (!this.#log.hasDamage(from, to)) return matching;
    const damaged = Array.from({ length: to - from }, (_, i) => from + i).filter((place) =>
      this.#isDamaged(place),
    );
    return [...matching, ...damaged].sort((a, b) => a - b);
  }

  #isDamaged(place: number): boolean {
    return this.#log.hasDamage(place, place + 1);
  }

  /** Shows the rows that were found. Returns how many are above those that were there. */
  add({ from, to, above, below, cuts }: FoundRows): number {
    // Rows were replaced in the meantime: they are looked at again.
    if (cuts !== this.#cuts) return 0;
    for (const place of above) this.#above.push(place);
    for (const place of below) this.#below.push(place);
    for (const place of [...above, ...below]) if (this.#isDamaged(place)) this.#damages.add(place);
    [this.#from, this.#to] = [from, to];
    return above.length;
  }

  /** The log keeps this many rows. Others may take the place of the rest. */
  #cut(rowCount: number): void {
    if (rowCount >= Math.max(this.#to, this.#seenTo)) return;
    this.#cuts++;
    this.#seenTo = rowCount;
    if (rowCount >= this.#to) return;
    for (const place of this.#damages) if (place >= rowCount) this.#damages.delete(place);
    if (rowCount < this.#from || (this.#above.length > 0 && this.#above.at(0) >= rowCount)) {
      this.#above = numberColumn();
      this.#from = 0;
      this.#to = 0;
      this.#below.truncate(0);
      this.#damages.clear();
      return;
    }
    this.#below.truncate(partition(this.#below.length, (i) => this.#below.at(i) < rowCount));
    this.#to = rowCount;
  }

  get rowCount(): number {
    return this.#above.length + this.#below.length;
  }

  get entryCount(): number {
    return this.rowCount - this.#damages.size;
  }

  get readCount(): number {
    return this.#log.entryCount;
  }

  get passedCount(): number {
    return this.readCount - this.entryCount;
  }

  get damageCount(): number {
    return this.#log.damageCount;
  }

  get extent(): Extent {
    return this.#log.extent;
  }

  placeOf(row: number): number {
    const above = this.#above.length;
    if (row < 0) return -1;
    if (row >= this.rowCount) return this.#log.rowCount;
    return row < above ? this.#above.at(above - 1 - row) : this.#below.at(row - above);
  }

  /** The first row at a place or after it. It can be `rowCount`. */
  rowFrom(place: number): number {
    return partition(this.rowCount, (row) => this.placeOf(row) < place);
  }

  rowAt(row: number): IndexedRow {
    return this.#log.rowAt(this.placeOf(row));
  }

  hasDamage(from: number, to: number): boolean {
    return (this.nextDamage(from - 1) ?? to) < to;
  }

  termAt(row: number): bigint | undefined {
    return this.#log.termAt(this.placeOf(row));
  }

  rowOfIndex(index: bigint): FoundIndex | undefined {
    const found = this.#log.rowOfIndex(index);
    if (found === undefined || this.rowCount === 0) return undefined;
    const row = Math.min(this.rowFrom(found.row), this.rowCount - 1);
    return { row, isExact: found.isExact && this.placeOf(row) === found.row };
  }

  rowOfOffset(offset: number, nearRow: number): number | undefined {
    if (this.rowCount === 0) return undefined;
    const place = this.#log.rowOfOffset(offset, this.placeOf(Math.min(nearRow, this.rowCount - 1)));
    return place === undefined ? undefined : Math.min(this.rowFrom(place), this.rowCount - 1);
  }

  nextDamage(row: number): number | undefined {
    return this.#rowIfShown(this.#log.nextDamage(this.placeOf(row)));
  }

  previousDamage(row: number): number | undefined {
    return this.#rowIfShown(this.#log.previousDamage(this.placeOf(row)));
  }

  nextTermChange(row: number): number | undefined {
    const place = this.#log.nextTermChange(this.placeOf(row));
    const next = place === undefined ? this.rowCount : this.rowFrom(place);
    return next < this.rowCount ? next : undefined;
  }

  previousTermChange(row: number): number | undefined {
    if (row <= 0) return undefined;
    const place = this.#log.previousTermChange(this.placeOf(row - 1) + 1);
    return place === undefined ? undefined : this.rowFrom(place);
  }

  #rowIfShown(place: number | undefined): number | undefined {
    const row = place === undefined ? this.rowCount : this.rowFrom(place);
    return this.placeOf(row) === place ? row : undefined;
  }
}
