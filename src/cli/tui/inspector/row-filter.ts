import { FilteredLog } from '../../../inspect/browse/filtered-log.ts';
import type { RowIndex, RowLookup } from '../../../inspect/browse/log-index.ts';
import { RaftError } from '../../../lib/errors.ts';
import { sleep } from '../../../lib/sys/sleep.ts';
import type { InspectorEvent, InspectorState } from './inspector-state.ts';

/** Time between two reports of what was found, in milliseconds. */
const REPORT_MS = 50;

export interface FilterOptions {
  readonly tell: (event: InspectorEvent) => void;
  /** The numbers of the rows must not change while this is true. */
  readonly isHeld: () => boolean;
  readonly fail: (error: unknown) => void;
}

interface Filtering {
  readonly number: number;
  readonly log: FilteredLog;
  readonly ending: AbortController;
  isFinding: boolean;
}

/** Provides the rows that the inspector lists: all, or those that match the filter of its state. */
export class RowFilter {
  readonly #log: RowIndex;
  readonly #options: FilterOptions;
  #current: Filtering | undefined;

  constructor(log: RowIndex, options: FilterOptions) {
    this.#log = log;
    this.#options = options;
  }

  get rows(): RowLookup {
    return this.#current?.log ?? this.#log;
  }

  /**
   * Takes in the filter of a state, and what was written to the log. Returns what happened to the rows, if anything did; call
   * it again after that.
   */
  follow({ filter, cursor }: InspectorState): InspectorEvent | undefined {
    if (filter?.number === this.#current?.number) {
      if (filter?.isStopped === true) this.#current?.ending.abort();
      else if (this.#current?.log.isFullyScanned === false) this.#find(this.#current);
      return undefined;
    }
    const { rows } = this;
    const place = rows.rowCount === 0 ? (this.#current?.log.start ?? 0) : rows.toUnfilteredRow(cursor);
    if (filter === undefined) {
      this.close();
      return { type: 'listed', row: place };
    }
    const { pattern, number } = filter;
    try {
      const log = new FilteredLog(this.#log, pattern, place);
      this.close();
      this.#current = { number, log, ending: new AbortController(), isFinding: false };
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      return { type: 'filter-refused', number, reason: error.message };
    }
    this.#find(this.#current);
    return { type: 'listed', row: 0 };
  }

  /** Shows all rows again. */
  close(): void {
    this.#current?.ending.abort();
    this.#current?.log.close();
    this.#current = undefined;
  }

  #find(filtering: Filtering): void {
    if (filtering.isFinding) return;
    filtering.isFinding = true;
    this.#findAll(filtering)
      .catch(this.#options.fail)
      .finally(() => {
        filtering.isFinding = false;
      });
  }

  async #findAll({ number, log, ending: { signal } }: Filtering): Promise<void> {
    const { tell, isHeld } = this.#options;
    try {
      do {
        const found = await log.scan(REPORT_MS);
        while (isHeld() && !signal.aborted) await sleep(REPORT_MS, signal);
        if (signal.aborted) return;
        const above = log.add(found);
        tell({ type: 'filtered', number, above, done: log.isFullyScanned ? undefined : log.scannedFraction });
      } while (!log.isFullyScanned);
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      tell({ type: 'filter-refused', number, reason: error.message });
    }
  }
}
