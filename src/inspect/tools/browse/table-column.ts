// One log of a `LogTable`. A row here is one of the log's own `RowIndex`: an entry or a damaged range.

import { type RaftError, toRaftError } from '../../../lib/errors.ts';
import { minBigInt } from '../../../lib/math.ts';
import { createLogSource } from '../../log/create-source.ts';
import type { Coverage } from '../../log/index/coverage.ts';
import type { Indexer, UpdateOptions } from '../../log/index/log-indexer.ts';
import { readRowItems } from '../../log/index/row-content.ts';
import type { RowIndex } from '../../log/index/row-index.ts';
import { capCommitIndex, LogCursor } from '../../log/log-cursor.ts';
import type { ServerLog } from '../report/diff.ts';

/** Why a log has no entry at an index. */
export type Absence = 'missing' | 'compacted' | 'damaged' | 'unknown';

/** The row of a log's entry at an index, or why it has none. */
export type Cell = number | Absence;

/** A log's position in a comparison. */
export interface ColumnCursor {
  readonly entries: LogCursor;
  /** The rows of the current entry and of the one before it; -1 if there is none. */
  readonly position: { row: number; previousRow: number };
}

export class TableColumn {
  readonly log: ServerLog;
  readonly indexer: Indexer;
  readonly rows: RowIndex;
  failure: RaftError | undefined;
  /** Why the log, a copy of another host's, is out of date. Its entries then prove nothing, and are not compared. */
  unknownReason: string | undefined;
  /** Set for a copy. Only this tells why it lacks an entry. */
  coverage: Coverage | undefined;
  #comparedCoverage: Coverage | undefined;
  #comparedAbsence: Absence | undefined;
  #repeatedIndex: bigint | undefined;
  #comparedRowCount = 0;
  /** The number of compared rows that the indexer has not removed since. */
  #unchangedRowCount = 0;

  constructor(log: ServerLog) {
    this.log = log;
    this.indexer = createLogSource(log.location).createIndexer(log);
    this.rows = this.indexer.rows;
    this.rows.truncateListeners.add((rowCount) => {
      this.#unchangedRowCount = Math.min(this.#unchangedRowCount, rowCount);
    });
  }

  /** What every cell shows, if the log cannot be compared. */
  get #absence(): Absence | undefined {
    return this.unknownReason === undefined ? this.failure && (this.coverage ? 'unknown' : 'missing') : 'unknown';
  }

  get committedThrough(): bigint {
    return this.#absence ? 0n : capCommitIndex(this.indexer.committedThrough, this.#repeatedIndex);
  }

  async update(options: UpdateOptions): Promise<boolean> {
    const result = this.unknownReason === undefined && (await this.indexer.update(options).catch(toRaftError));
    this.failure = typeof result === 'boolean' ? undefined : result;
    return result === true;
  }

  /** Returns the lowest index at which the log may have changed since `markCompared`, if any. */
  findChangedIndex(): bigint | undefined {
    if (this.#absence !== this.#comparedAbsence) return 0n;
    if (this.#absence) return undefined;
    const [inRows, inCoverage] = [this.#findChangedEntry(), findChangedAbsence(this.#comparedCoverage, this.coverage)];
    return inRows === undefined ? inCoverage : minBigInt(inRows, inCoverage ?? inRows);
  }

  #findChangedEntry(): bigint | undefined {
    const { rows } = this;
    const unchanged = this.#unchangedRowCount;
    if (unchanged === this.#comparedRowCount && unchanged === rows.rowCount) return undefined;
    const lastUnchanged = unchanged === 0 ? undefined : rows.getRow(unchanged - 1);
    if (lastUnchanged?.type !== 'entry') return 0n;
    let index = lastUnchanged.index + 1n;
    // etcd replaces entries by appending their indexes again.
    for (let number = unchanged; number < rows.rowCount; number++) {
      const row = rows.getRow(number);
      if (row.type === 'entry') index = minBigInt(index, row.index);
    }
    return index;
  }

  /** Opens a cursor at the entry after `previousRow`, which is the row of an entry or -1. */
  async openCursor(previousRow: number): Promise<ColumnCursor> {
    const firstRow = this.#absence ? this.rows.rowCount : Math.max(0, previousRow);
    const position = { row: firstRow - 1, previousRow };
    const log = { ...this.log, progress: () => void position.row++ };
    const entries = await LogCursor.openItems(log, readRowItems(this.rows, firstRow), 0n);
    // The cursor has to see the previous entry, to check the order of those that follow.
    if (previousRow >= 0) await entries.advance();
    if (previousRow >= 0 && this.#repeatedIndex !== undefined) entries.repeatedIndex ??= this.#repeatedIndex;
    return { entries, position };
  }

  markCompared({ entries }: ColumnCursor): void {
    this.#comparedAbsence = this.#absence;
    this.#comparedCoverage = this.coverage;
    this.#repeatedIndex = entries.repeatedIndex;
    this.#comparedRowCount = this.rows.rowCount;
    this.#unchangedRowCount = this.rows.rowCount;
  }

  followsDamage({ entries, position: { row, previousRow } }: ColumnCursor, index: bigint): boolean {
    if (row === previousRow + 1 || entries.current?.index !== index) return false;
    return (this.rows.findNextFatalDamage(previousRow)?.row ?? row) < row;
  }

  getCell({ entries, position }: ColumnCursor, index: bigint): Cell {
    if (entries.current?.index === index) return position.row;
    if (this.#absence) return this.#absence;
    if (this.coverage) return explainAbsence(this.coverage, index);
    const damage = this.rows.findNextFatalDamage(position.previousRow);
    const hasEnded = entries.current === undefined;
    const isDamaged = damage !== undefined && (hasEnded || damage.row < position.row);
    const isBeforeFiles = index < (this.rows.firstSegment?.firstIndex ?? 0n);
    // Damage hides an index before the first segment only if a segment is lost.
    if (isDamaged && (!isBeforeFiles || damage.problem.kind === 'index-gap')) return 'damaged';
    return hasEnded && !isBeforeFiles ? 'missing' : 'compacted';
  }
}

function explainAbsence({ firstIndex, lastIndex, clusterLastIndex }: Coverage, index: bigint): Absence {
  if (index < firstIndex) return 'compacted';
  return index > lastIndex && index <= clusterLastIndex ? 'missing' : 'unknown';
}

/** Returns the lowest index for which `explainAbsence` may have changed. */
function findChangedAbsence(before: Coverage | undefined, after: Coverage | undefined): bigint | undefined {
  if (before === undefined || after === undefined) return undefined;
  const changed = (['firstIndex', 'lastIndex', 'clusterLastIndex'] as const).filter(
    (key) => before[key] !== after[key],
  );
  return changed.length === 0 ? undefined : BigInt(Math.min(...changed.flatMap((key) => [before[key], after[key]])));
}
