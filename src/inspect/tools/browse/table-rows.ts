// The rows of a `LogTable` at one moment, and the verdicts on them. A column is a log.

import { requirePresent } from '../../../lib/assert.ts';
import { findPartitionPoint } from '../../log/index/columns.ts';
import { type Coverage, lacksEntries } from '../../log/index/coverage.ts';
import type { IndexedEntry, RaftIndexMatch, RowNavigation } from '../../log/index/row-index.ts';
import type { TermRun } from '../../log/log-cursor.ts';
import { areContradictory, getHighestCommitIndex, rankLogs } from '../report/diff.ts';
import type { ComparedLog, LogStanding } from '../report/log-standing.ts';
import type { Cell, TableColumn } from './table-column.ts';

/** Consecutive indexes at which the logs compare in the same way. `cells` describes the first of them. */
export interface TableRun {
  readonly from: bigint;
  readonly firstRow: number;
  length: number;
  readonly cells: readonly Cell[];
  readonly versions: readonly { readonly term: bigint; readonly columns: readonly number[] }[];
  /** The columns in which damage precedes the first entry, without hiding an index. */
  readonly afterDamage: readonly number[];
}

/** One of the distinct entries at an index. */
export interface TableVersion {
  readonly term: bigint;
  readonly columns: readonly number[];
  /**
   * `replaced`: another version is committed. Until one is, the version in the most up-to-date log is the `newest`,
   * and those of leaders before it are `deposed`.
   */
  readonly verdict: (typeof VERDICTS)[number];
}

/** From the winner to the loser. */
const VERDICTS = ['committed', 'newest', 'unknown', 'deposed', 'replaced'] as const;

export interface TableRow extends Pick<TableRun, 'afterDamage'> {
  readonly index: bigint;
  readonly cells: readonly Cell[];
  /** The best one comes first. */
  readonly versions: readonly TableVersion[];
  /** Whether the versions violate Raft: `isConflict` in `raft log diff`. */
  readonly isContradictory: boolean;
}

export class TableRows implements RowNavigation {
  readonly runs: readonly TableRun[];
  /** False while the logs are compared for the first time. */
  readonly isComplete: boolean;
  /** Whether the rows leave out entries, which are not yet fetched or compared. */
  readonly isPartial: boolean;
  readonly coverages: readonly (Coverage | undefined)[];
  readonly unknownColumns: readonly number[];
  readonly rowCount: number;
  readonly commitIndex: bigint;
  readonly logs: readonly (ComparedLog & Partial<LogStanding>)[];
  readonly #columns: readonly TableColumn[];

  constructor(runs: readonly TableRun[], columns: readonly TableColumn[], isComplete: boolean) {
    this.runs = runs;
    this.isComplete = isComplete;
    this.#columns = columns;
    this.rowCount = (runs.at(-1)?.firstRow ?? 0) + (runs.at(-1)?.length ?? 0);
    this.commitIndex = getHighestCommitIndex(columns);
    this.logs = columns.map((column, i) => summarizeColumn(column, listTermRuns(runs, i)));
    this.coverages = columns.map(({ coverage }) => coverage);
    this.unknownColumns = columns.flatMap(({ unknownReason }, i) => (unknownReason === undefined ? [] : i));
    this.isPartial = !isComplete || this.coverages.some(lacksEntries);
    // Logs are ranked by their ends.
    if (!isComplete || this.coverages.some((coverage) => coverage?.laterCount)) return;
    const hasConflict = runs.some(({ firstRow }) => this.at(firstRow).isContradictory);
    const { standings } = rankLogs(this.logs, hasConflict);
    this.logs = this.logs.map((log, i) => {
      const coverage = this.coverages[i];
      const isOnlyCopyBehind =
        standings[i]?.standing === 'behind' && coverage && coverage.lastIndex >= coverage.clusterLastIndex;
      return isOnlyCopyBehind ? log : { ...log, ...standings[i] };
    });
  }

  at(row: number): TableRow {
    const run = requirePresent(this.runs[this.#findRunNumber(row)], 'the run of a row');
    const offset = row - run.firstRow;
    const index = run.from + BigInt(offset);
    const held = run.versions.map((version) => {
      const logs = version.columns.map((column) => requirePresent(this.logs[column], 'a log'));
      return { ...version, logs, commitIndex: getHighestCommitIndex(logs) };
    });
    const hasCommitted = held.some(({ commitIndex }) => commitIndex >= index);
    const versions = held.map(({ term, columns, logs, commitIndex }): TableVersion => {
      if (hasCommitted) return { term, columns, verdict: commitIndex >= index ? 'committed' : 'replaced' };
      if (logs.some(({ standing }) => standing === 'newest')) return { term, columns, verdict: 'newest' };
      const isDeposed = logs.some(({ deposed }) => deposed != null && BigInt(deposed.from) <= index);
      return { term, columns, verdict: isDeposed ? 'deposed' : 'unknown' };
    });
    return {
      index,
      cells: run.cells.map((cell) => (typeof cell === 'number' ? cell + offset : cell)),
      versions: versions.sort((a, b) => VERDICTS.indexOf(a.verdict) - VERDICTS.indexOf(b.verdict)),
      afterDamage: offset === 0 ? run.afterDamage : [],
      isContradictory: areContradictory(index, held),
    };
  }

  /** Finds an entry in its own log. Undefined if the log has none, or has dropped it since it was compared. */
  findEntry({ index, cells }: TableRow, column: number): IndexedEntry | undefined {
    const [cell, rows] = [cells[column], this.#columns[column]?.rows];
    const row = typeof cell === 'number' && cell < (rows?.rowCount ?? 0) ? rows?.getRow(cell) : undefined;
    return row?.type === 'entry' && row.index === index ? row : undefined;
  }

  /** Finds the nearest row at which a log begins to differ from the others. Compaction is not a difference. */
  findDifference(row: number, direction: 1 | -1): number | undefined {
    return this.#findRun(row, direction, (run) => isFaulty(run) || run.cells.includes('missing'));
  }

  /** Finds the first indexes between two rows that no log has. The logs cannot be compared across them. */
  findGap(): { readonly from: bigint; readonly to: bigint } | undefined {
    const gaps = this.runs.map(({ from, length }, i) => ({
      from: from + BigInt(length),
      to: (this.runs[i + 1]?.from ?? 0n) - 1n,
    }));
    return gaps.find(({ from, to }) => from <= to);
  }

  /** Finds the last range of indexes in which every compared log is known. */
  findComparedRange(): { readonly from: bigint; readonly to: bigint } | undefined {
    let range: { from: bigint; to: bigint } | undefined;
    for (const { from, length, cells } of this.runs)
      if (cells.every((cell, i) => cell !== 'unknown' || this.unknownColumns.includes(i)))
        range = { from: range?.to === from - 1n ? range.from : from, to: from + BigInt(length - 1) };
    return range;
  }

  findNextDamage(row: number): number | undefined {
    return this.#findRun(row, 1, isFaulty);
  }

  findPreviousDamage(row: number): number | undefined {
    return this.#findRun(row, -1, isFaulty);
  }

  findNextTermChange(row: number): number | undefined {
    return this.#findRun(row, 1, hasNewTerm);
  }

  findPreviousTermChange(row: number): number | undefined {
    return this.#findRun(row, -1, hasNewTerm);
  }

  findRowByIndex(index: bigint): RaftIndexMatch | undefined {
    const { runs } = this;
    const run = runs[Math.max(0, findPartitionPoint(runs.length, (i) => (runs[i]?.from ?? 0n) <= index) - 1)];
    if (run === undefined) return undefined;
    const offset = Math.max(0, Math.min(Number(index - run.from), run.length - 1));
    return { row: run.firstRow + offset, isExact: run.from + BigInt(offset) === index };
  }

  getRow(row: number): { readonly type: 'entry'; readonly index: bigint } {
    return { type: 'entry', index: this.at(row).index };
  }

  /** Each log has its own offsets. */
  findRowByOffset(): undefined {}

  toUnfilteredRow(row: number): number {
    return row;
  }

  fromUnfilteredRow(row: number): number {
    return row;
  }

  #findRunNumber(row: number): number {
    return findPartitionPoint(this.runs.length, (i) => (this.runs[i]?.firstRow ?? 0) <= row) - 1;
  }

  #findRun(row: number, direction: 1 | -1, isWanted: (run: TableRun, previous?: TableRun) => boolean) {
    const { runs } = this;
    const starts = runs.filter((run, i) => isWanted(run, runs[i - 1])).map(({ firstRow }) => firstRow);
    return direction === 1 ? starts.find((start) => start > row) : starts.findLast((start) => start < row);
  }
}

function isFaulty({ versions, cells, afterDamage }: TableRun): boolean {
  return versions.length > 1 || cells.includes('damaged') || afterDamage.length > 0;
}

function hasNewTerm({ versions }: TableRun, previous?: TableRun): boolean {
  return versions.some(({ term }) => previous?.versions.some((earlier) => earlier.term === term) !== true);
}

function listTermRuns(runs: readonly TableRun[], column: number): readonly TermRun[] {
  const termRuns: TermRun[] = [];
  for (const { from, length, versions } of runs) {
    const term = versions.find(({ columns }) => columns.includes(column))?.term;
    const [last, to] = [termRuns.at(-1), from + BigInt(length - 1)];
    if (last !== undefined && last.term === term) last.to = to;
    else if (term !== undefined) termRuns.push({ term, from, to });
  }
  return termRuns;
}

function summarizeColumn({ log, committedThrough }: TableColumn, termRuns: readonly TermRun[]): ComparedLog {
  const [first, last] = [termRuns[0], termRuns.at(-1)];
  return {
    first: first && { index: first.from, term: first.term },
    last: last && { index: last.to, term: last.term },
    committedThrough,
    termRuns,
    survivor: log.survivor,
  };
}
