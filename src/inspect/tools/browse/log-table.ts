// Several logs side by side, as in figure 7 of the Raft paper: a row for each index, and a column for each log. The
// entries are compared and judged by the code of `raft log diff`.

import { isDeepStrictEqual } from 'node:util';
import { requirePresent } from '../../../lib/assert.ts';
import type { RaftError } from '../../../lib/errors.ts';
import { minBigInt, sum } from '../../../lib/math.ts';
import type { Backlog } from '../../log/index/coverage.ts';
import type { UpdateOptions } from '../../log/index/log-indexer.ts';
import { decodeRowEntry, readEntryExcerpts } from '../../log/index/row-content.ts';
import { collectVersions, findLowestIndex, type ServerLog } from '../report/diff.ts';
import { type ColumnCursor, TableColumn } from './table-column.ts';
import { TableRows, type TableRun } from './table-rows.ts';

/** The share of indexing in the progress. Comparing takes the rest. */
const INDEXING_FRACTION = 0.15;

/** Each report draws a frame, so more of them would slow the comparison. */
const PROGRESS_INTERVAL_MS = 250;

/** At most this many rows are compared before the logs are indexed to their ends. */
const FIRST_ROWS = 256n;

export interface TableMembers {
  /** The numbers of the columns whose nodes have left the cluster. */
  readonly removedColumns: readonly number[];
  /** The names of the nodes that have no column, because their log cannot be opened. */
  readonly missingNames: readonly string[];
  /** The current name of each column, if that can change. */
  readonly names?: readonly string[];
  /** For each column, its `unknownReason`. Absent for logs on this host. */
  readonly unknownReasons?: readonly (string | undefined)[];
  readonly backlog?: Backlog;
  /** Why no log is being fetched. */
  readonly problem?: string | undefined;
}

/** Keeps the comparison of logs up to date. After a change, it compares only the indexes from there on. */
export class LogTable {
  columns: readonly TableColumn[];
  /** Asked before each update for the columns of nodes that have joined since. */
  openAddedColumns: (() => Promise<readonly TableColumn[]>) | undefined;
  /** Asked after the logs are indexed. If it returns nothing, the last answer holds. */
  readMembers: ((columns: readonly TableColumn[]) => Promise<TableMembers | undefined>) | undefined;
  members: TableMembers = { removedColumns: [], missingNames: [] };
  /** The rows as of the last update. */
  rows: TableRows;
  /** Why a log was unreadable in the last update. Such a log counts as empty, so that the others stay up to date. */
  failure: RaftError | undefined;

  constructor(logs: readonly ServerLog[]) {
    this.columns = logs.map((log) => new TableColumn(log));
    this.rows = new TableRows([], this.columns, false);
  }

  /** Returns whether anything has changed. Errors: `no-such-file`, `not-permitted`, `disk-failed`. */
  async update({ signal, onProgress }: UpdateOptions = {}): Promise<boolean> {
    const added = (this.rows.isComplete && (await this.openAddedColumns?.())) || [];
    const columns = [...this.columns, ...added];
    // Later updates replace the rows all at once.
    const report = async (fraction: number, runs: readonly TableRun[]) => {
      if (this.rows.isComplete) return;
      this.rows = new TableRows(runs, columns, false);
      await onProgress?.({ doneBytes: fraction, totalBytes: 1 });
    };
    let isChanged = !this.rows.isComplete;
    if (isChanged && onProgress) await indexWithPreview(columns, report, signal);
    else for (const column of columns) if (await column.update(signal ? { signal } : {})) isChanged = true;
    const members = (await this.readMembers?.(columns)) ?? this.members;
    isChanged ||= !isDeepStrictEqual(members, this.members);
    this.members = members;
    // The data of a removed node may well be deleted.
    this.failure = columns.find(({ failure }, i) => failure && !members.removedColumns.includes(i))?.failure;
    const changedIndexes = columns.flatMap((column) => column.findChangedIndex() ?? []);
    if (added.length > 0 || !this.rows.isComplete) changedIndexes.push(0n);
    if (changedIndexes.length === 0 && !isChanged) return false;
    const runs =
      changedIndexes.length === 0
        ? [...this.rows.runs]
        : keepRunsBefore(this.rows.runs, changedIndexes.reduce(minBigInt));
    const totalRows = sum(columns.map(({ rows }) => rows.rowCount));
    for await (const doneRows of changedIndexes.length === 0 ? [] : compareRest(columns, runs)) {
      if (signal?.aborted === true) return true;
      await report(
        INDEXING_FRACTION + ((1 - INDEXING_FRACTION) * doneRows) / totalRows,
        runs.map((run) => ({ ...run })),
      );
    }
    this.columns = columns;
    this.rows = new TableRows(runs, columns, true);
    return true;
  }

  /** Reads the rows from `from` to before `to` in every log. The next update indexes a log again if that fails. */
  async checkRows(from: number, to: number): Promise<void> {
    const { rows, columns } = this;
    const shown = Array.from({ length: Math.min(to, rows.rowCount) - from }, (_, i) => rows.at(from + i));
    for (const [i, { indexer }] of columns.entries()) {
      try {
        for await (const excerpt of readEntryExcerpts(shown.flatMap((row) => rows.findEntry(row, i) ?? [])))
          if (decodeRowEntry(excerpt) === undefined) indexer.invalidate();
      } catch {
        indexer.invalidate();
      }
    }
  }
}

/** Indexes the logs. Each pauses after its first chunk until their first rows have been compared. */
async function indexWithPreview(
  columns: readonly TableColumn[],
  report: (fraction: number, runs: readonly TableRun[]) => Promise<void>,
  signal: AbortSignal | undefined,
): Promise<void> {
  const fractions = new Map<TableColumn, number>();
  let onAllStarted = () => {};
  const preview = new Promise<void>((resolve) => (onAllStarted = resolve)).then(() => compareStart(columns));
  const advance = async (column: TableColumn, fraction: number) => {
    if (fractions.set(column, fraction).size === columns.length) onAllStarted();
    await report((INDEXING_FRACTION * sum(fractions.values())) / columns.length, await preview);
  };
  await Promise.all(
    columns.map(async (column) => {
      const onProgress: UpdateOptions['onProgress'] = async ({ doneBytes, totalBytes }) => {
        if (column.rows.entryCount > 0) await advance(column, doneBytes / Math.max(1, totalBytes));
      };
      await column.update({ ...(signal && { signal }), onProgress });
      await advance(column, 1);
    }),
  );
}

/** Stops before a conflict, because a log of etcd may replace the entry further on. */
async function compareStart(columns: readonly TableColumn[]): Promise<readonly TableRun[]> {
  const ends = columns.flatMap(({ rows }) => (rows.entryCount > 0 ? rows.extent.index : []));
  const runs: TableRun[] = [];
  const isPastEnd = (index: bigint) =>
    ends.some((end) => index > end) || index >= (runs[0]?.from ?? index) + FIRST_ROWS;
  for await (const _ of compareRest(columns, runs, isPastEnd));
  const end = runs.findIndex(({ versions }) => versions.length !== 1);
  return end < 0 ? runs : runs.slice(0, end);
}

function keepRunsBefore(runs: readonly TableRun[], index: bigint): TableRun[] {
  return runs
    .filter(({ from }) => from < index)
    .map((run) => ({ ...run, length: Math.min(run.length, Number(index - run.from)) }));
}

/** Appends the indexes after the last of `runs`. Now and then, yields how many rows of the logs are done. */
async function* compareRest(
  columns: readonly TableColumn[],
  runs: TableRun[],
  isPastEnd?: (index: bigint) => boolean,
): AsyncGenerator<number, void> {
  const cursors = await Promise.all(columns.map((column, i) => column.openCursor(findLastRow(runs, i))));
  const entries = cursors.map((cursor) => cursor.entries);
  const getCells = (index: bigint) => columns.map((column, i) => column.getCell(cursors[i] as ColumnCursor, index));
  for (let reportedAtMs = performance.now(); ;) {
    const index = findLowestIndex(entries);
    if (isPastEnd && (index === undefined || isPastEnd(index))) return;
    const last = runs.at(-1);
    const firstRow = last === undefined ? 0 : last.firstRow + last.length;
    const nextIndex = last === undefined ? (index ?? 2n) - 1n : last.from + BigInt(last.length);
    // Indexes that no log has get no rows, but their first one does if that is the only way to show damage.
    if (
      index !== nextIndex &&
      nextIndex > 0n &&
      last?.versions.length !== 0 &&
      getCells(nextIndex).includes('damaged')
    ) {
      runs.push({ from: nextIndex, firstRow, length: 1, cells: getCells(nextIndex), versions: [], afterDamage: [] });
      continue;
    }
    if (index === undefined) break;
    const versions = collectVersions(index, entries).map(({ frame, cursors: holders }) => ({
      term: frame.term,
      columns: holders.map((holder) => entries.indexOf(holder)),
    }));
    const afterDamage = [...columns.keys()].filter(
      (i) => columns[i]?.followsDamage(cursors[i] as ColumnCursor, index) && last?.cells[i] !== 'damaged',
    );
    const run = { from: index, firstRow, length: 1, cells: getCells(index), versions, afterDamage };
    if (last !== undefined && index === nextIndex && isContinuation(last, run)) last.length++;
    else runs.push(run);
    for (const { entries: cursor, position } of cursors) {
      if (cursor.current?.index !== index) continue;
      position.previousRow = position.row;
      await cursor.advance();
    }
    if (performance.now() - reportedAtMs < PROGRESS_INTERVAL_MS) continue;
    yield sum(cursors.map(({ position }) => position.row));
    reportedAtMs = performance.now();
  }
  for (const [i, column] of columns.entries()) column.markCompared(requirePresent(cursors[i], 'a cursor'));
}

/** Returns the log's row of the last entry that `runs` has from a column, or -1. */
function findLastRow(runs: readonly TableRun[], column: number): number {
  const run = runs.findLast(({ cells }) => typeof cells[column] === 'number');
  return run === undefined ? -1 : Number(run.cells[column]) + run.length - 1;
}

function isContinuation(run: TableRun, next: TableRun): boolean {
  return (
    run.cells.every((cell, i) => next.cells[i] === (typeof cell === 'number' ? cell + run.length : cell)) &&
    run.versions.every(({ term, columns }, i) => {
      const other = next.versions[i];
      return (
        other?.term === term &&
        other.columns.length === columns.length &&
        other.columns.every((column, j) => column === columns[j])
      );
    })
  );
}
