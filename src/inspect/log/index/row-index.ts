// The inspector's in-memory table of a log. Each entry and each damaged byte range is one "row", numbered from 0.
// The "selection" is the user's filter flags. An entry that the selection excludes is skipped, and gets no row.

import { requirePresent } from '../../../lib/assert.ts';
import { DAMAGES_DESCRIBED_MAX } from '../../../lib/limits.ts';
import { isPreallocated, type Problem } from '../../../logfmt/damage.ts';
import { decodeFrameUnchecked, type Position } from '../../../logfmt/frame.ts';
import { ChangeTimes } from '../entry/change-times.ts';
import { MemberHistory } from '../entry/members.ts';
import { OverwriteTracker } from '../entry/overwrites.ts';
import type { KnownCommitIndex } from '../known-commit.ts';
import type { SegmentFile } from '../locate.ts';
import { createNumberColumn, findPartitionPoint, RunLengthColumn } from './columns.ts';

export type IndexedRow = IndexedEntry | IndexedDamage;

export interface IndexedEntry extends Position {
  readonly type: 'entry';
  readonly segment: SegmentFile;
  /** Bytes from the start of the segment. */
  readonly offset: number;
  /** The CRC-32 of the command when it was indexed. Only for etcd, whose records cannot be verified one by one. */
  readonly commandCrc?: number | undefined;
  /** Set if a later entry has replaced this one. Only foreign logs retain such entries. */
  readonly isOverwritten?: true;
  /** The locations of the earlier parts, if this entry is the last part of a command that spans several entries. */
  readonly earlierParts?: readonly RecordLocation[];
}

/** The file and offset at which an entry's record starts. */
export type RecordLocation = Pick<IndexedEntry, 'segment' | 'offset'>;

export interface IndexedDamage extends Omit<Problem, 'index'> {
  readonly type: 'damage';
  readonly segment: SegmentFile;
}

export interface RaftIndexMatch {
  readonly row: number;
  /** False if the log does not contain the index; `row` is then the nearest row. */
  readonly isExact: boolean;
}

/** The largest offset of any row, and the index and term of the last entry. */
export interface RowExtent extends Position {
  readonly offset: number;
}

/** A read-only view of a `RowIndex`. */
export type RowLookup = Omit<
  RowIndex,
  | 'startSegment'
  | 'addEntry'
  | 'addForeignEntry'
  | 'skipEntry'
  | 'addDamage'
  | 'truncate'
  | 'truncateListeners'
  | 'firstSegment'
  | 'findNextFatalDamage'
>;

/** What the inspector needs to move through a list of rows. */
export interface RowNavigation
  extends Pick<
    RowIndex,
    | 'rowCount'
    | `${'to' | 'from'}UnfilteredRow`
    | `findRowBy${'Index' | 'Offset'}`
    | `find${'Next' | 'Previous'}${'Damage' | 'TermChange'}`
  > {
  getRow(row: number): Pick<IndexedEntry, 'type' | 'index'> | IndexedDamage;
}

interface SegmentStart {
  readonly segment: SegmentFile;
  readonly firstRow: number;
}

interface DamagedRow {
  readonly row: number;
  readonly problem: Problem;
}

/** Locates every entry and damaged range in a log. An entry takes 8 bytes of memory: its command stays on disk. */
export class RowIndex {
  readonly #offsets = createNumberColumn();
  readonly #commandCrcs = createNumberColumn();
  /**
   * Each row's Raft index minus its row number, modulo 2^64, which is constant while indexes are consecutive. A damaged
   * row repeats the preceding index, so that binary search still works.
   */
  readonly #indexShifts = new RunLengthColumn();
  /** The index and term of a native entry that would continue the last row; NaN if there is no such entry. */
  readonly #successor = { index: Number.NaN, term: Number.NaN };
  #areIndexesAscending = true;
  readonly #terms = new RunLengthColumn();
  #damages: DamagedRow[] = [];
  #segments: SegmentStart[] = [];
  #overwrites = new OverwriteTracker();
  #largestOffset = 0;
  #areOffsetsAscending = true;
  /** The offset of the last row in the current segment; 0 if the segment has no rows. */
  #lastOffset = 0;
  #skippedCount = 0;
  /** The earlier parts of multi-entry commands, keyed by the row of the last part. */
  readonly #earlierParts = new Map<number, readonly RecordLocation[]>();

  readonly members = new MemberHistory();
  readonly changeTimes = new ChangeTimes();

  commitIndex: KnownCommitIndex;

  /** Listeners that `truncate` calls first, with the number of rows that will remain. */
  readonly truncateListeners = new Set<(rowCount: number) => void>();

  get rowCount(): number {
    return this.#offsets.length;
  }

  get entryCount(): number {
    return this.rowCount - this.#damages.length;
  }

  /** The number of entries read, including those that the selection skipped. */
  get readCount(): number {
    return this.entryCount + this.#skippedCount;
  }

  get skippedCount(): number {
    return this.#skippedCount;
  }

  get damageCount(): number {
    return this.#damages.length;
  }

  get firstSegment(): SegmentFile | undefined {
    return this.#segments[0]?.segment;
  }

  get extent(): RowExtent {
    const last = this.rowCount - 1;
    if (last < 0) return { offset: 0, index: 0n, term: 0n };
    return { offset: this.#largestOffset, index: this.#getIndex(last), term: this.getTerm(last) ?? 0n };
  }

  /** Assigns all rows that are added from here on to `segment`. */
  startSegment(segment: SegmentFile): void {
    if (this.#segments.at(-1)?.segment.path === segment.path) return;
    this.#segments.push({ segment, firstRow: this.rowCount });
    this.#lastOffset = 0;
  }

  /** Adds a native entry. Its record, at `frameStart` in `bytes`, is decoded only if `index` or `term` exceeds 2^53. */
  addEntry(offset: number, index: number, term: number, bytes: Uint8Array, frameStart: number): void {
    const successor = this.#successor;
    const areSafeIntegers = index <= Number.MAX_SAFE_INTEGER && term <= Number.MAX_SAFE_INTEGER;
    // Nearly every entry continues both runs. Creating bigints for each would take most of the time of indexing.
    if (!areSafeIntegers) this.#addEntryRow(offset, decodeFrameUnchecked(bytes, frameStart, offset));
    else if (index === successor.index && term === successor.term) this.#addOffset(offset);
    else this.#addEntryRow(offset, { index: BigInt(index), term: BigInt(term) });
    successor.index = areSafeIntegers ? index + 1 : Number.NaN;
    successor.term = term;
  }

  /** An entry that the selection skips (`isShown` is false) gets no row, but can still overwrite earlier entries. */
  addForeignEntry(
    entry: Position & { readonly offset: number },
    {
      isShown,
      earlierParts,
      commandCrc,
    }: { readonly isShown: boolean } & Pick<IndexedEntry, 'earlierParts' | 'commandCrc'>,
  ): void {
    this.#overwrites.observe(this.rowCount, entry.index);
    if (isShown && earlierParts !== undefined) this.#earlierParts.set(this.rowCount, earlierParts);
    if (isShown) this.#addEntryRow(entry.offset, entry);
    else this.skipEntry();
    // Preceding rows of damage get the same value, as padding.
    while (commandCrc !== undefined && this.#commandCrcs.length < this.rowCount) this.#commandCrcs.push(commandCrc);
  }

  #addEntryRow(offset: number, position: Position): void {
    const row = this.rowCount;
    this.#areIndexesAscending &&= row === 0 || position.index > this.#getIndex(row - 1);
    this.#terms.add(row, position.term);
    this.#addRow(offset, position.index);
  }

  skipEntry(): void {
    this.#skippedCount++;
  }

  /** Preallocated zeros get no row: every crash leaves them, and the last row should be the last entry. */
  addDamage(problem: Problem): void {
    if (isPreallocated(problem)) return;
    const shouldKeepDetail = this.#damages.length < DAMAGES_DESCRIBED_MAX;
    const detail = shouldKeepDetail ? problem.detail : 'no details: the log has too many damaged ranges';
    const damage = { row: this.rowCount, problem: { ...problem, detail } };
    this.#damages.push(damage);
    this.#addRow(problem.offset, damage.row === 0 ? 0n : this.#getIndex(damage.row - 1));
  }

  /** Keeps only the first `rowCount` rows. `skippedCount` is the number of entries that were skipped up to that point. */
  truncate(rowCount: number, skippedCount: number): void {
    for (const listener of this.truncateListeners) listener(rowCount);
    if (rowCount === 0) this.#overwrites = new OverwriteTracker();
    this.#offsets.truncate(rowCount);
    this.#commandCrcs.truncate(rowCount);
    this.#indexShifts.truncate(rowCount);
    this.#successor.index = Number.NaN;
    this.#terms.truncate(rowCount);
    this.#damages = this.#damages.filter(({ row }) => row < rowCount);
    this.#segments = this.#segments.filter(({ firstRow }) => firstRow < rowCount);
    for (const row of this.#earlierParts.keys()) if (row >= rowCount) this.#earlierParts.delete(row);
    this.#skippedCount = skippedCount;
    this.#lastOffset = rowCount === 0 ? 0 : this.#offsets.at(rowCount - 1);
  }

  /** Converts a row number to that in the unfiltered log. Only `FilteredLog`, which hides rows, changes the number. */
  toUnfilteredRow(row: number): number {
    return row;
  }

  /** Returns the first row at or after a row number of the unfiltered log. */
  fromUnfilteredRow(unfilteredRow: number): number {
    return unfilteredRow;
  }

  getRow(row: number): IndexedRow {
    const { segment } = requirePresent(this.#segments[this.#findSegmentNumber(row)], 'the segment of a row');
    const damage = this.#damages[countDamagesBefore(this.#damages, row)];
    if (damage?.row === row) {
      const { index: _, ...problem } = damage.problem;
      return { type: 'damage', segment, ...problem };
    }
    const term = requirePresent(this.getTerm(row), 'the term of an entry');
    const offset = this.#offsets.at(row);
    const index = this.#getIndex(row);
    const isOverwritten = this.#overwrites.isOverwritten(row, index);
    const earlierParts = this.#earlierParts.get(row);
    const entry: IndexedEntry =
      row < this.#commandCrcs.length
        ? { type: 'entry', segment, offset, index, term, commandCrc: this.#commandCrcs.at(row) }
        : { type: 'entry', segment, offset, index, term };
    // Comparing logs calls this for every entry, and spreading is slow.
    if (!isOverwritten && earlierParts === undefined) return entry;
    return { ...entry, ...(isOverwritten && { isOverwritten }), ...(earlierParts && { earlierParts }) };
  }

  /** Whether any row in `[from, to)` is damaged. */
  hasDamage(from: number, to: number): boolean {
    return (this.findNextDamage(from - 1) ?? to) < to;
  }

  /** Returns the term of a row. A damaged row has the term of the preceding entry, or undefined if there is none. */
  getTerm(row: number): bigint | undefined {
    return this.#terms.findValue(row);
  }

  /**
   * Finds the row of a Raft index. If the index is missing, returns the first of these that exists: the damaged row
   * where it would be, the entry with the next higher index, the last row. Returns undefined if there are no rows.
   */
  findRowByIndex(index: bigint): RaftIndexMatch | undefined {
    if (this.rowCount === 0) return undefined;
    const exactRow = this.#areIndexesAscending ? undefined : this.#findIndexLinearly(index);
    if (exactRow !== undefined) return { row: exactRow, isExact: true };
    const row = findPartitionPoint(this.rowCount, (each) => this.#getIndex(each) < index);
    if (row < this.rowCount && this.#getIndex(row) === index && !this.#isDamagedRow(row)) return { row, isExact: true };
    const isInDamage = row > 0 && this.#isDamagedRow(row - 1);
    return { row: isInDamage ? row - 1 : Math.min(row, this.rowCount - 1), isExact: false };
  }

  /** Finds the row that contains a byte offset, within the segment of `nearRow`. */
  findRowByOffset(offset: number, nearRow: number): number | undefined {
    if (this.rowCount === 0) return undefined;
    const segmentNumber = this.#findSegmentNumber(nearRow);
    if (!this.#areOffsetsAscending) return this.#findOffsetLinearly(offset);
    const firstRow = this.#segments[segmentNumber]?.firstRow ?? 0;
    const endRow = this.#segments[segmentNumber + 1]?.firstRow ?? this.rowCount;
    const rowAfterOffset =
      firstRow + findPartitionPoint(endRow - firstRow, (i) => this.#offsets.at(firstRow + i) <= offset);
    return Math.max(firstRow, rowAfterOffset - 1);
  }

  findNextDamage(row: number): number | undefined {
    return this.#damages[countDamagesBefore(this.#damages, row + 1)]?.row;
  }

  findNextFatalDamage(row: number): DamagedRow | undefined {
    let position = countDamagesBefore(this.#damages, row + 1);
    while (this.#damages[position]?.problem.fatal === false) position++;
    return this.#damages[position];
  }

  findPreviousDamage(row: number): number | undefined {
    return this.#damages[countDamagesBefore(this.#damages, row) - 1]?.row;
  }

  findNextTermChange(row: number): number | undefined {
    const termRun = this.#terms.findRun(row) + 1;
    return termRun < this.#terms.runCount ? this.#terms.getRunStartRow(termRun) : undefined;
  }

  findPreviousTermChange(row: number): number | undefined {
    const termRun = this.#terms.findRun(row - 1);
    return termRun >= 0 ? this.#terms.getRunStartRow(termRun) : undefined;
  }

  #getIndex(row: number): bigint {
    return BigInt.asUintN(64, requirePresent(this.#indexShifts.findValue(row), 'the index of a row') + BigInt(row));
  }

  #addRow(offset: number, index: bigint): void {
    this.#indexShifts.add(this.rowCount, BigInt.asUintN(64, index - BigInt(this.rowCount)));
    this.#successor.index = Number.NaN;
    this.#addOffset(offset);
  }

  #addOffset(offset: number): void {
    this.#areOffsetsAscending &&= offset >= this.#lastOffset;
    this.#lastOffset = offset;
    this.#offsets.push(offset);
    this.#largestOffset = Math.max(this.#largestOffset, offset);
  }

  /** Finds the nearest row that starts at or before `offset`, in a file whose entries are not in offset order. */
  #findOffsetLinearly(offset: number): number {
    let nearestRow = 0;
    let nearestOffset = -1;
    for (let row = 0; row < this.rowCount; row++) {
      const rowOffset = this.#offsets.at(row);
      if (rowOffset <= offset && rowOffset > nearestOffset) [nearestRow, nearestOffset] = [row, rowOffset];
    }
    return nearestRow;
  }

  #isDamagedRow(row: number): boolean {
    return this.#damages[countDamagesBefore(this.#damages, row)]?.row === row;
  }

  /** Finds the row of a Raft index in a log whose indexes are not ascending. Ignores overwritten entries. */
  #findIndexLinearly(index: bigint): number | undefined {
    for (let row = 0; row < this.rowCount; row++) {
      const isFound = this.#getIndex(row) === index && !this.#isDamagedRow(row);
      if (isFound && !this.#overwrites.isOverwritten(row, index)) return row;
    }
    return undefined;
  }

  #findSegmentNumber(row: number): number {
    return findPartitionPoint(this.#segments.length, (i) => (this.#segments[i]?.firstRow ?? 0) <= row) - 1;
  }
}

function countDamagesBefore(damages: readonly DamagedRow[], row: number): number {
  return findPartitionPoint(damages.length, (i) => (damages[i]?.row ?? 0) < row);
}
