import { createNumberColumn, findPartitionPoint } from './columns.ts';
import { TimeLimitedPattern } from './pattern.ts';
import type { IndexedRow, IndexMatch, RowExtent, RowIndex, RowLookup } from './row-index.ts';
import { findMatchingRows, SEARCH_BATCH_ROWS } from './search.ts';

/** The result of one `FilteredLog.scan`. It takes effect only when it is passed to `FilteredLog.add`. */
export interface FilterScanResult {
  /** The range of positions scanned so far: [`from`, `to`). */
  readonly from: number;
  readonly to: number;
  /** The positions of new matches before (`above`) and after (`below`) the rows already in the view, nearest first. */
  readonly above: readonly number[];
  readonly below: readonly number[];
  /** The truncation count when the scan started. The result is stale if the count has changed since. */
  readonly truncationCount: number;
}

/**
 * A view of a log with only the rows that match a pattern, plus all damaged rows so that damage is not overlooked.
 * The log is scanned incrementally, in both directions from a starting row. A `row` is a row number in this view; a
 * `position` is a row number in the full log.
 */
export class FilteredLog implements RowLookup {
  /** The position at which the scan started. */
  readonly start: number;
  readonly #log: RowIndex;
  readonly #pattern: TimeLimitedPattern;
  /** The positions of the matches before and after `start`, nearest first. */
  #above = createNumberColumn();
  readonly #below = createNumberColumn();
  /** The range of positions that has been scanned and added: [`#from`, `#to`). */
  #from: number;
  #to: number;
  /** The end of the range that the latest scan has read. It can exceed `#to` until the result is added. */
  #pendingTo: number;
  /** The number of log truncations that removed scanned rows. */
  #truncationCount = 0;
  readonly #damagedPositions = new Set<number>();
  readonly #onTruncate = (rowCount: number) => this.#handleTruncation(rowCount);

  /** Throws `usage` if `pattern` is invalid. */
  constructor(log: RowIndex, pattern: string, start: number) {
    this.#log = log;
    this.#pattern = new TimeLimitedPattern(pattern);
    this.#from = Math.min(start, log.rowCount);
    this.#to = this.#from;
    this.#pendingTo = this.#from;
    this.start = this.#from;
    log.truncateListeners.add(this.#onTruncate);
  }

  /** Unsubscribes from truncations of the full log. */
  close(): void {
    this.#log.truncateListeners.delete(this.#onTruncate);
  }

  /** The fraction of the log that has been scanned, from 0 to 1. */
  get scannedFraction(): number {
    const { rowCount } = this.#log;
    return rowCount === 0 ? 1 : (this.#to - this.#from) / rowCount;
  }

  get isFullyScanned(): boolean {
    return this.#from === 0 && this.#to === this.#log.rowCount;
  }

  /** Scans further rows in both directions for about `limitMs`. Throws the same errors as `findNearestMatch`. */
  async scan(limitMs: number): Promise<FilterScanResult> {
    const [deadlineMs, truncationCount] = [performance.now() + limitMs, this.#truncationCount];
    let [from, to] = [this.#from, this.#to];
    const above: number[] = [];
    const below: number[] = [];
    do {
      const nextTo = Math.min(this.#log.rowCount, to + SEARCH_BATCH_ROWS);
      this.#pendingTo = nextTo;
      below.push(...(await this.#scanRange(to, nextTo)));
      if (this.#truncationCount !== truncationCount) break;
      to = nextTo;
      const nextFrom = Math.max(0, from - SEARCH_BATCH_ROWS);
      above.push(...(await this.#scanRange(nextFrom, from)).toReversed());
      from = nextFrom;
    } while (
      this.#truncationCount === truncationCount &&
      performance.now() < deadlineMs &&
      (from > 0 || to < this.#log.rowCount)
    );
    return { from, to, above, below, truncationCount: truncationCount };
  }

  /** Returns the positions of the matching and the damaged rows in [`from`, `to`). */
  async #scanRange(from: number, to: number): Promise<readonly number[]> {
    const matching = await findMatchingRows(this.#log, this.#pattern, { from, to });
    if (!this.#log.hasDamage(from, to)) return matching;
    const damaged = Array.from({ length: to - from }, (_, i) => from + i).filter((position) =>
      this.#isDamaged(position),
    );
    return [...matching, ...damaged].sort((a, b) => a - b);
  }

  #isDamaged(position: number): boolean {
    return this.#log.hasDamage(position, position + 1);
  }

  /** Adds the rows of a scan to the view. Returns how many were inserted above the existing rows. */
  add({ from, to, above, below, truncationCount }: FilterScanResult): number {
    // The log was truncated during the scan, so discard the result. The next scan repeats the range.
    if (truncationCount !== this.#truncationCount) return 0;
    for (const position of above) this.#above.push(position);
    for (const position of below) this.#below.push(position);
    for (const position of [...above, ...below])
      if (this.#isDamaged(position)) this.#damagedPositions.add(position);
    [this.#from, this.#to] = [from, to];
    return above.length;
  }

  /** Discards scan results from position `rowCount` on, because the log was truncated there. */
  #handleTruncation(rowCount: number): void {
    if (rowCount >= Math.max(this.#to, this.#pendingTo)) return;
    this.#truncationCount++;
    this.#pendingTo = rowCount;
    if (rowCount >= this.#to) return;
    for (const position of this.#damagedPositions)
      if (position >= rowCount) this.#damagedPositions.delete(position);
    if (rowCount < this.#from || (this.#above.length > 0 && this.#above.at(0) >= rowCount)) {
      // The truncation reached the rows before `start`, so start over from the top of the log.
      this.#above = createNumberColumn();
      this.#from = 0;
      this.#to = 0;
      this.#below.truncate(0);
      this.#damagedPositions.clear();
      return;
    }
    this.#below.truncate(findPartitionPoint(this.#below.length, (i) => this.#below.at(i) < rowCount));
    this.#to = rowCount;
  }

  get rowCount(): number {
    return this.#above.length + this.#below.length;
  }

  get entryCount(): number {
    return this.rowCount - this.#damagedPositions.size;
  }

  /** The number of entries in the full log. */
  get readCount(): number {
    return this.#log.entryCount;
  }

  get skippedCount(): number {
    return this.readCount - this.entryCount;
  }

  get damageCount(): number {
    return this.#log.damageCount;
  }

  get extent(): RowExtent {
    return this.#log.extent;
  }

  /** Returns the position of a row in the full log: -1 before the first row, and the log's row count after the last. */
  toUnfilteredRow(row: number): number {
    const aboveCount = this.#above.length;
    if (row < 0) return -1;
    if (row >= this.rowCount) return this.#log.rowCount;
    return row < aboveCount ? this.#above.at(aboveCount - 1 - row) : this.#below.at(row - aboveCount);
  }

  /** Returns the first row at or after a position of the full log, or `rowCount` if there is none. */
  fromUnfilteredRow(position: number): number {
    return findPartitionPoint(this.rowCount, (row) => this.toUnfilteredRow(row) < position);
  }

  getRow(row: number): IndexedRow {
    return this.#log.getRow(this.toUnfilteredRow(row));
  }

  hasDamage(from: number, to: number): boolean {
    return (this.findNextDamage(from - 1) ?? to) < to;
  }

  getTerm(row: number): bigint | undefined {
    return this.#log.getTerm(this.toUnfilteredRow(row));
  }

  findRowByIndex(index: bigint): IndexMatch | undefined {
    const match = this.#log.findRowByIndex(index);
    if (match === undefined || this.rowCount === 0) return undefined;
    const row = Math.min(this.fromUnfilteredRow(match.row), this.rowCount - 1);
    return { row, isExact: match.isExact && this.toUnfilteredRow(row) === match.row };
  }

  findRowByOffset(offset: number, nearRow: number): number | undefined {
    if (this.rowCount === 0) return undefined;
    const position = this.#log.findRowByOffset(
      offset,
      this.toUnfilteredRow(Math.min(nearRow, this.rowCount - 1)),
    );
    return position === undefined ? undefined : Math.min(this.fromUnfilteredRow(position), this.rowCount - 1);
  }

  findNextDamage(row: number): number | undefined {
    return this.#findShownRow(this.#log.findNextDamage(this.toUnfilteredRow(row)));
  }

  findPreviousDamage(row: number): number | undefined {
    return this.#findShownRow(this.#log.findPreviousDamage(this.toUnfilteredRow(row)));
  }

  findNextTermChange(row: number): number | undefined {
    const position = this.#log.findNextTermChange(this.toUnfilteredRow(row));
    const next = position === undefined ? this.rowCount : this.fromUnfilteredRow(position);
    return next < this.rowCount ? next : undefined;
  }

  findPreviousTermChange(row: number): number | undefined {
    if (row <= 0) return undefined;
    const position = this.#log.findPreviousTermChange(this.toUnfilteredRow(row - 1) + 1);
    return position === undefined ? undefined : this.fromUnfilteredRow(position);
  }

  #findShownRow(position: number | undefined): number | undefined {
    const row = position === undefined ? this.rowCount : this.fromUnfilteredRow(position);
    return this.toUnfilteredRow(row) === position ? row : undefined;
  }
}
