import { createNumberColumn, findPartitionPoint } from '../../log/index/columns.ts';
import type { IndexedRow, RaftIndexMatch, RowExtent, RowIndex, RowLookup } from '../../log/index/row-index.ts';
import { isCondition, TimeLimitedCondition } from './condition.ts';
import { TimeLimitedPattern } from './pattern.ts';
import { countBatchRows, findMatchingRows, type MatchOptions } from './search.ts';

/** The result of one `FilteredLog.scan`. It takes effect only when it is passed to `FilteredLog.applyScan`. */
export interface FilterScanResult {
  /** The half-open range of rows of the full log that has been scanned so far. */
  readonly scannedFrom: number;
  readonly scannedTo: number;
  /** The new matches before and after the rows already in the view, as row numbers of the full log, nearest first. */
  readonly matchesAbove: readonly number[];
  readonly matchesBelow: readonly number[];
  /** How often the log had been truncated when the scan started. The result is stale after a further truncation. */
  readonly truncationCount: number;
}

/**
 * A view of a log with only the rows that match a pattern, plus all damaged rows so that damage is not overlooked.
 * The log is scanned incrementally, in both directions from a starting row. A `row` is a row number in this view; a
 * `position` is a row number in the full log.
 */
export class FilteredLog implements RowLookup {
  /** The position at which the scan started. */
  readonly startPosition: number;
  readonly #fullLog: RowIndex;
  readonly #pattern: TimeLimitedPattern | TimeLimitedCondition;
  readonly #matchOptions: MatchOptions;
  /** The positions of the matches before and after `startPosition`, nearest first. */
  #matchesAbove = createNumberColumn();
  readonly #matchesBelow = createNumberColumn();
  /** The range of positions whose scan results are in the view: [`#scannedFrom`, `#scannedTo`). */
  #scannedFrom: number;
  #scannedTo: number;
  /** The end of the range that the latest scan has read. It can exceed `#scannedTo` until `applyScan` is called. */
  #pendingScannedTo: number;
  /** Counts the truncations of the full log that dropped scanned rows. A truncation invalidates a running scan. */
  #truncationCount = 0;
  readonly #damagedPositions = new Set<number>();
  readonly #onTruncate = (rowCount: number) => this.#handleTruncation(rowCount);

  /** `pattern` is a condition or a regular expression. A leading `!` negates the latter, as in less. Throws `usage`. */
  constructor(log: RowIndex, pattern: string, start: number, isHidden?: MatchOptions['isHidden']) {
    this.#fullLog = log;
    const isNegated = /^!./.test(pattern) && !isCondition(pattern);
    const source = isNegated ? pattern.slice(1) : pattern;
    this.#pattern = isCondition(pattern) ? new TimeLimitedCondition(source) : new TimeLimitedPattern(source);
    this.#matchOptions = { isNegated, isHidden };
    this.#scannedFrom = Math.min(start, log.rowCount);
    this.#scannedTo = this.#scannedFrom;
    this.#pendingScannedTo = this.#scannedFrom;
    this.startPosition = this.#scannedFrom;
    log.truncateListeners.add(this.#onTruncate);
  }

  close(): void {
    this.#fullLog.truncateListeners.delete(this.#onTruncate);
  }

  get commitIndex(): RowIndex['commitIndex'] {
    return this.#fullLog.commitIndex;
  }

  get scannedFraction(): number {
    const { rowCount } = this.#fullLog;
    return rowCount === 0 ? 1 : (this.#scannedTo - this.#scannedFrom) / rowCount;
  }

  get isFullyScanned(): boolean {
    return this.#scannedFrom === 0 && this.#scannedTo === this.#fullLog.rowCount;
  }

  /**
   * Scans more rows in both directions for about `limitMs`. Throws if a condition is invalid, the pattern is too slow
   * or a read fails. If `signal` aborts, the result is incomplete and must be discarded.
   */
  async scan(limitMs: number, signal?: AbortSignal): Promise<FilterScanResult> {
    const [deadlineMs, truncationCount] = [performance.now() + limitMs, this.#truncationCount];
    let [from, to] = [this.#scannedFrom, this.#scannedTo];
    const above: number[] = [];
    const below: number[] = [];
    do {
      const nextTo = to + countBatchRows(this.#fullLog, to, this.#fullLog.rowCount);
      this.#pendingScannedTo = nextTo;
      below.push(...(await this.#scanRange(to, nextTo, signal)));
      if (this.#truncationCount !== truncationCount) break;
      to = nextTo;
      const nextFrom = from - countBatchRows(this.#fullLog, from, 0);
      above.push(...(await this.#scanRange(nextFrom, from, signal)).toReversed());
      from = nextFrom;
    } while (
      this.#truncationCount === truncationCount &&
      performance.now() < deadlineMs &&
      (from > 0 || to < this.#fullLog.rowCount)
    );
    return { scannedFrom: from, scannedTo: to, matchesAbove: above, matchesBelow: below, truncationCount };
  }

  /** Returns the positions of the matching and the damaged rows in [`from`, `to`). */
  async #scanRange(from: number, to: number, signal?: AbortSignal): Promise<readonly number[]> {
    const matching = await findMatchingRows(
      this.#fullLog,
      this.#pattern,
      { from, to },
      { ...this.#matchOptions, signal },
    );
    if (!this.#fullLog.hasDamage(from, to)) return matching;
    const damaged = Array.from({ length: to - from }, (_, i) => from + i).filter((position) =>
      this.#isDamaged(position),
    );
    return [...matching, ...damaged].sort((a, b) => a - b);
  }

  #isDamaged(position: number): boolean {
    return this.#fullLog.hasDamage(position, position + 1);
  }

  /** Adds the rows of a scan to the view. Returns how many were inserted above the existing rows. */
  applyScan({ scannedFrom, scannedTo, matchesAbove, matchesBelow, truncationCount }: FilterScanResult): number {
    // Discard the result if the log was truncated during the scan. The next scan repeats the range.
    if (truncationCount !== this.#truncationCount) return 0;
    for (const position of matchesAbove) this.#matchesAbove.push(position);
    for (const position of matchesBelow) this.#matchesBelow.push(position);
    for (const position of [...matchesAbove, ...matchesBelow])
      if (this.#isDamaged(position)) this.#damagedPositions.add(position);
    [this.#scannedFrom, this.#scannedTo] = [scannedFrom, scannedTo];
    return matchesAbove.length;
  }

  #handleTruncation(rowCount: number): void {
    if (rowCount >= Math.max(this.#scannedTo, this.#pendingScannedTo)) return;
    this.#truncationCount++;
    this.#pendingScannedTo = rowCount;
    if (rowCount >= this.#scannedTo) return;
    for (const position of this.#damagedPositions) if (position >= rowCount) this.#damagedPositions.delete(position);
    if (rowCount < this.#scannedFrom || (this.#matchesAbove.length > 0 && this.#matchesAbove.at(0) >= rowCount)) {
      // The truncation reached the rows before `startPosition`, so start over from the top of the log.
      this.#matchesAbove = createNumberColumn();
      this.#scannedFrom = 0;
      this.#scannedTo = 0;
      this.#matchesBelow.truncate(0);
      this.#damagedPositions.clear();
      return;
    }
    this.#matchesBelow.truncate(
      findPartitionPoint(this.#matchesBelow.length, (i) => this.#matchesBelow.at(i) < rowCount),
    );
    this.#scannedTo = rowCount;
  }

  get rowCount(): number {
    return this.#matchesAbove.length + this.#matchesBelow.length;
  }

  get entryCount(): number {
    return this.rowCount - this.#damagedPositions.size;
  }

  /** The number of entries in the full log, matching or not. */
  get readCount(): number {
    return this.#fullLog.entryCount;
  }

  get skippedCount(): number {
    return this.readCount - this.entryCount;
  }

  get damageCount(): number {
    return this.#fullLog.damageCount;
  }

  get members(): RowIndex['members'] {
    return this.#fullLog.members;
  }

  get changeTimes(): RowIndex['changeTimes'] {
    return this.#fullLog.changeTimes;
  }

  get extent(): RowExtent {
    return this.#fullLog.extent;
  }

  /** Returns the position of a row in the full log: -1 before the first row, and the log's row count after the last. */
  toUnfilteredRow(row: number): number {
    const aboveCount = this.#matchesAbove.length;
    if (row < 0) return -1;
    if (row >= this.rowCount) return this.#fullLog.rowCount;
    return row < aboveCount ? this.#matchesAbove.at(aboveCount - 1 - row) : this.#matchesBelow.at(row - aboveCount);
  }

  /** Returns the first row at or after a position of the full log, or `rowCount` if there is none. */
  fromUnfilteredRow(position: number): number {
    return findPartitionPoint(this.rowCount, (row) => this.toUnfilteredRow(row) < position);
  }

  getRow(row: number): IndexedRow {
    return this.#fullLog.getRow(this.toUnfilteredRow(row));
  }

  hasDamage(from: number, to: number): boolean {
    return (this.findNextDamage(from - 1) ?? to) < to;
  }

  getTerm(row: number): bigint | undefined {
    return this.#fullLog.getTerm(this.toUnfilteredRow(row));
  }

  findRowByIndex(index: bigint): RaftIndexMatch | undefined {
    const match = this.#fullLog.findRowByIndex(index);
    if (match === undefined || this.rowCount === 0) return undefined;
    const row = Math.min(this.fromUnfilteredRow(match.row), this.rowCount - 1);
    return { row, isExact: match.isExact && this.toUnfilteredRow(row) === match.row };
  }

  findRowByOffset(offset: number, nearRow: number): number | undefined {
    if (this.rowCount === 0) return undefined;
    const position = this.#fullLog.findRowByOffset(offset, this.toUnfilteredRow(Math.min(nearRow, this.rowCount - 1)));
    return position === undefined ? undefined : Math.min(this.fromUnfilteredRow(position), this.rowCount - 1);
  }

  findNextDamage(row: number): number | undefined {
    return this.#findRowByPosition(this.#fullLog.findNextDamage(this.toUnfilteredRow(row)));
  }

  findPreviousDamage(row: number): number | undefined {
    return this.#findRowByPosition(this.#fullLog.findPreviousDamage(this.toUnfilteredRow(row)));
  }

  findNextTermChange(row: number): number | undefined {
    const position = this.#fullLog.findNextTermChange(this.toUnfilteredRow(row));
    const next = position === undefined ? this.rowCount : this.fromUnfilteredRow(position);
    return next < this.rowCount ? next : undefined;
  }

  findPreviousTermChange(row: number): number | undefined {
    if (row <= 0) return undefined;
    const position = this.#fullLog.findPreviousTermChange(this.toUnfilteredRow(row - 1) + 1);
    return position === undefined ? undefined : this.fromUnfilteredRow(position);
  }

  #findRowByPosition(position: number | undefined): number | undefined {
    const row = position === undefined ? this.rowCount : this.fromUnfilteredRow(position);
    return this.toUnfilteredRow(row) === position ? row : undefined;
  }
}
