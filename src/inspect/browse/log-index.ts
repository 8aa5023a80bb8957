import { requirePresent } from '../../lib/assert.ts';
import { DAMAGES_DESCRIBED_MAX } from '../../lib/limits.ts';
import { isPreallocated, type Problem, type ProblemKind } from '../../logfmt/damage.ts';
import { decodeFrameUnchecked, type Position } from '../../logfmt/frame.ts';
import { Overwrites } from '../entry/overwrites.ts';
import type { SegmentFile } from '../source/locate.ts';
import { Column, numberColumn, partition, Runs } from './columns.ts';

/** One row of a log: an entry without its command, or a damaged place. */
export type IndexedRow = IndexedEntry | IndexedDamage;

export interface IndexedEntry extends Position {
  readonly type: 'entry';
  readonly segment: SegmentFile;
  /** Bytes from the start of the segment. */
  readonly offset: number;
  /** Only in logs of other systems: a later entry has replaced it. */
  readonly isOverwritten?: true;
  /** Only of the last part of a command that is in several entries. */
  readonly earlierParts?: readonly RowPlace[];
}

/** Where the record of an entry begins. */
export type RowPlace = Pick<IndexedEntry, 'segment' | 'offset'>;

export interface IndexedDamage {
  readonly type: 'damage';
  readonly segment: SegmentFile;
  readonly offset: number;
  readonly length: number;
  readonly kind: ProblemKind;
  readonly detail: string;
  readonly fatal: boolean;
}

export interface FoundIndex {
  readonly row: number;
  /** False if the log has no such index; then `row` is where it would be. */
  readonly isExact: boolean;
}

/** The largest offset of a row, and the index and term of the last entry. */
export interface Extent extends Position {
  readonly offset: number;
}

/** A log index without the methods that change it. */
export type LogLookup = Omit<
  LogIndex,
  'startSegment' | 'addEntry' | 'addForeign' | 'passEntry' | 'addDamage' | 'truncate' | 'onCut'
>;

interface SegmentRows {
  readonly segment: SegmentFile;
  readonly firstRow: number;
}

interface DamagedRow {
  readonly row: number;
  readonly problem: Problem;
}

/**
 * The position of every entry and damaged place in a log, one row each, counted from 0. Commands stay in the file, so
 * an entry takes 16 bytes of memory.
 */
export class LogIndex {
  readonly #offsets = numberColumn();
  /** The index of each entry. A damaged row repeats the index before it, so that the column can be searched. */
  readonly #indexes = new Column<bigint>((length) => new BigUint64Array(length));
  /** Whether every index is higher than the one before. */
  #isRising = true;
  readonly #terms = new Runs();
  #damages: DamagedRow[] = [];
  /** The damage that is counted and can be searched: all but preallocated zeros. */
  #countedDamages: DamagedRow[] = [];
  #segments: SegmentRows[] = [];
  readonly #overwrites = new Overwrites();
  #offsetMax = 0;
  /** Whether the entries of each segment are in the order of their offsets. */
  #areOffsetsRising = true;
  /** Of the last row in the current segment; 0 if it has none. */
  #lastOffset = 0;
  #passed = 0;
  /** By the row of the last part. */
  readonly #earlierParts = new Map<number, readonly RowPlace[]>();

  /** Called before `truncate` with the number of rows that stay. */
  readonly onCut = new Set<(rowCount: number) => void>();

  get rowCount(): number {
    return this.#offsets.length;
  }

  get entryCount(): number {
    return this.rowCount - this.#damages.length;
  }

  /** The number of entries that were read, including those that the selection left out. */
  get readCount(): number {
    return this.entryCount + this.#passed;
  }

  /** The number of entries that the selection left out. */
  get passedCount(): number {
    return this.#passed;
  }

  get damageCount(): number {
    return this.#countedDamages.length;
  }

  get extent(): Extent {
    const last = this.rowCount - 1;
    if (last < 0) return { offset: 0, index: 0n, term: 0n };
    return { offset: this.#offsetMax, index: this.#indexes.at(last), term: this.termAt(last) ?? 0n };
  }

  /** Following rows belong to this segment. */
  startSegment(segment: SegmentFile): void {
    if (this.#segments.at(-1)?.segment.path === segment.path) return;
    this.#segments.push({ segment, firstRow: this.rowCount });
    this.#lastOffset = 0;
  }

  /** Takes the arguments of `ScanVisitor.frame`. */
  addEntry(offset: number, index: number, term: number, bytes: Uint8Array, at: number): void {
    const isSafe = index <= Number.MAX_SAFE_INTEGER && term <= Number.MAX_SAFE_INTEGER;
    this.#add(
      offset,
      isSafe ? { index: BigInt(index), term: BigInt(term) } : decodeFrameUnchecked(bytes, at, offset),
    );
  }

  /** Adds or counts an entry of another system. It can replace earlier ones, even if the selection leaves it out. */
  addForeign(
    entry: Position & { readonly offset: number },
    { isShown, earlierParts }: { readonly isShown: boolean } & Pick<IndexedEntry, 'earlierParts'>,
  ): void {
    this.#overwrites.see(this.rowCount, entry.index);
    if (isShown && earlierParts !== undefined) this.#earlierParts.set(this.rowCount, earlierParts);
    if (isShown) this.#add(entry.offset, entry);
    else this.passEntry();
  }

  #add(offset: number, exact: Position): void {
    const row = this.rowCount;
    this.#isRising &&= row === 0 || exact.index > this.#indexes.at(row - 1);
    const runs = this.#terms.length;
    if (runs === 0 || this.#terms.valueOf(runs - 1) !== exact.term) this.#terms.start(row, exact.term);
    this.#addRow(offset, exact.index);
  }

  /** Counts an entry that the selection leaves out. */
  passEntry(): void {
    this.#passed++;
  }

  addDamage(problem: Problem): void {
    const isDescribed = this.#damages.length < DAMAGES_DESCRIBED_MAX;
    const detail = isDescribed ? problem.detail : 'there is too much damage to describe each place';
    const damage = { row: this.rowCount, problem: { ...problem, detail } };
    this.#damages.push(damage);
    if (!isPreallocated(problem)) this.#countedDamages.push(damage);
    this.#addRow(problem.offset, damage.row === 0 ? 0n : this.#indexes.at(damage.row - 1));
  }

  /** Keeps the first `rowCount` rows, of a log of which `passed` entries were left out up to there. */
  truncate(rowCount: number, passed: number): void {
    for (const cut of this.onCut) cut(rowCount);
    this.#offsets.truncate(rowCount);
    this.#indexes.truncate(rowCount);
    this.#terms.truncate(rowCount);
    this.#damages = this.#damages.filter(({ row }) => row < rowCount);
    this.#countedDamages = this.#countedDamages.filter(({ row }) => row < rowCount);
    this.#segments = this.#segments.filter(({ firstRow }) => firstRow < rowCount);
    for (const row of this.#earlierParts.keys()) if (row >= rowCount) this.#earlierParts.delete(row);
    this.#passed = passed;
    this.#lastOffset = rowCount === 0 ? 0 : this.#offsets.at(rowCount - 1);
  }

  /** The number of a row in the whole log. It differs where only some rows are shown, as in `FilteredLog`. */
  placeOf(row: number): number {
    return row;
  }

  /** The first row at a place in the whole log or after it. */
  rowFrom(place: number): number {
    return place;
  }

  rowAt(row: number): IndexedRow {
    const { segment } = requirePresent(this.#segments[this.#segmentNumberAt(row)], 'the segment of a row');
    const damage = this.#damages[damagesBefore(this.#damages, row)];
    if (damage?.row === row) {
      const { offset, length, kind, detail, fatal } = damage.problem;
      return { type: 'damage', segment, offset, length, kind, detail, fatal };
    }
    const term = requirePresent(this.termAt(row), 'the term of an entry');
    const offset = this.#offsets.at(row);
    const index = this.#indexes.at(row);
    const isOverwritten = this.#overwrites.isOverwritten(row, index);
    const earlierParts = this.#earlierParts.get(row);
    return {
      type: 'entry',
      segment,
      offset,
      index,
      term,
      ...(isOverwritten ? { isOverwritten } : {}),
      ...(earlierParts === undefined ? {} : { earlierParts }),
    };
  }

  /** Whether there is counted damage in the rows from `from` to before `to`. */
  hasDamage(from: number, to: number): boolean {
    return (this.nextDamage(from - 1) ?? to) < to;
  }

  /** The term of an entry, or of the last entry before damage; undefined before the first entry. */
  termAt(row: number): bigint | undefined {
    const run = this.#terms.runAt(row);
    return run < 0 ? undefined : this.#terms.valueOf(run);
  }

  /**
   * The row of an index. If the log does not have it: the damage in its place, the next higher entry, or the last row.
   * Undefined if there are no rows.
   */
  rowOfIndex(index: bigint): FoundIndex | undefined {
    if (this.rowCount === 0) return undefined;
    const exact = this.#isRising ? undefined : this.#searchAllRows(index);
    if (exact !== undefined) return { row: exact, isExact: true };
    const row = partition(this.rowCount, (each) => this.#indexes.at(each) < index);
    if (row < this.rowCount && this.#indexes.at(row) === index && !this.#isDamage(row))
      return { row, isExact: true };
    const isInDamage = row > 0 && this.#isDamage(row - 1);
    return { row: isInDamage ? row - 1 : Math.min(row, this.rowCount - 1), isExact: false };
  }

  /** The row that contains an offset of the segment in which `nearRow` is. */
  rowOfOffset(offset: number, nearRow: number): number | undefined {
    if (this.rowCount === 0) return undefined;
    const number = this.#segmentNumberAt(nearRow);
    if (!this.#areOffsetsRising) return this.#nearestBefore(offset);
    const first = this.#segments[number]?.firstRow ?? 0;
    const end = this.#segments[number + 1]?.firstRow ?? this.rowCount;
    const after = first + partition(end - first, (i) => this.#offsets.at(first + i) <= offset);
    return Math.max(first, after - 1);
  }

  nextDamage(row: number): number | undefined {
    return this.#countedDamages[damagesBefore(this.#countedDamages, row + 1)]?.row;
  }

  previousDamage(row: number): number | undefined {
    return this.#countedDamages[damagesBefore(this.#countedDamages, row) - 1]?.row;
  }

  /** The next entry whose term differs from that of the entry before it. */
  nextTermChange(row: number): number | undefined {
    const run = this.#terms.runAt(row) + 1;
    return run < this.#terms.length ? this.#terms.rowOf(run) : undefined;
  }

  previousTermChange(row: number): number | undefined {
    const run = this.#terms.runAt(row - 1);
    return run >= 0 ? this.#terms.rowOf(run) : undefined;
  }

  #addRow(offset: number, index: bigint): void {
    this.#areOffsetsRising &&= offset >= this.#lastOffset;
    this.#lastOffset = offset;
    this.#offsets.push(offset);
    this.#indexes.push(index);
    this.#offsetMax = Math.max(this.#offsetMax, offset);
  }

  /** In a file whose entries are not in the order of their offsets: the row with the highest offset up to this one. */
  #nearestBefore(offset: number): number {
    let nearest = 0;
    let nearestOffset = -1;
    for (let row = 0; row < this.rowCount; row++) {
      const each = this.#offsets.at(row);
      if (each <= offset && each > nearestOffset) [nearest, nearestOffset] = [row, each];
    }
    return nearest;
  }

  #isDamage(row: number): boolean {
    return this.#damages[damagesBefore(this.#damages, row)]?.row === row;
  }

  /** Finds an index in a log whose indexes fall somewhere: the entry that is in force. */
  #searchAllRows(index: bigint): number | undefined {
    for (let row = 0; row < this.rowCount; row++) {
      const isFound = this.#indexes.at(row) === index && !this.#isDamage(row);
      if (isFound && !this.#overwrites.isOverwritten(row, index)) return row;
    }
    return undefined;
  }

  #segmentNumberAt(row: number): number {
    return partition(this.#segments.length, (i) => (this.#segments[i]?.firstRow ?? 0) <= row) - 1;
  }
}

function damagesBefore(damages: readonly DamagedRow[], row: number): number {
  return partition(damages.length, (i) => (damages[i]?.row ?? 0) < row);
}
