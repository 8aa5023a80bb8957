import { FilteredLog } from '../../../inspect/browse/filtered-log.ts';
import type { RowIndex, RowLookup } from '../../../inspect/browse/row-index.ts';
import { RaftError } from '../../../lib/errors.ts';
import { sleep } from '../../../lib/sys/sleep.ts';
import type { InspectorEvent, InspectorState } from './inspector-state.ts';

/** Interval between progress events while the log is scanned for matches. */
const REPORT_MS = 50;

export interface RowFilterOptions {
  readonly dispatch: (event: InspectorEvent) => void;
  /** Whether new matches must be held back, because row numbers must not change at the moment. */
  readonly isPaused: () => boolean;
  readonly fail: (error: unknown) => void;
}

interface ActiveFilter {
  readonly number: number;
  readonly log: FilteredLog;
  readonly ending: AbortController;
  isFinding: boolean;
}

/** Provides the rows that the inspector lists: all of them, or those that match the active filter. */
export class RowFilter {
  readonly #log: RowIndex;
  readonly #options: RowFilterOptions;
  #current: ActiveFilter | undefined;

  constructor(log: RowIndex, options: RowFilterOptions) {
    this.#log = log;
    this.#options = options;
  }

  get rows(): RowLookup {
    return this.#current?.log ?? this.#log;
  }

  /**
   * Catches up with the filter in the inspector's state and with newly indexed rows. Returns an event if the filter
   * was set, removed or rejected; the caller must apply it and call this method again.
   */
  sync({ filter, cursor }: InspectorState): InspectorEvent | undefined {
    if (filter?.number === this.#current?.number) {
      if (filter?.isStopped === true) this.#current?.ending.abort();
      else if (this.#current?.log.isFullyScanned === false) this.#startScan(this.#current);
      return undefined;
    }
    const { rows } = this;
    const unfilteredRow =
      rows.rowCount === 0 ? (this.#current?.log.start ?? 0) : rows.toUnfilteredRow(cursor);
    if (filter === undefined) {
      this.close();
      return { type: 'listed', row: unfilteredRow };
    }
    const { pattern, number } = filter;
    try {
      const log = new FilteredLog(this.#log, pattern, unfilteredRow);
      this.close();
      this.#current = { number, log, ending: new AbortController(), isFinding: false };
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      return { type: 'filter-refused', number, reason: error.message };
    }
    this.#startScan(this.#current);
    return { type: 'listed', row: 0 };
  }

  /** Removes the filter and stops its scan. */
  close(): void {
    this.#current?.ending.abort();
    this.#current?.log.close();
    this.#current = undefined;
  }

  #startScan(active: ActiveFilter): void {
    if (active.isFinding) return;
    active.isFinding = true;
    this.#scan(active)
      .catch(this.#options.fail)
      .finally(() => {
        active.isFinding = false;
      });
  }

  async #scan({ number, log, ending: { signal } }: ActiveFilter): Promise<void> {
    const { dispatch, isPaused } = this.#options;
    try {
      do {
        const found = await log.scan(REPORT_MS);
        while (isPaused() && !signal.aborted) await sleep(REPORT_MS, signal);
        if (signal.aborted) return;
        const above = log.add(found);
        dispatch({
          type: 'filtered',
          number,
          above,
          done: log.isFullyScanned ? undefined : log.scannedFraction,
        });
      } while (!log.isFullyScanned);
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      dispatch({ type: 'filter-refused', number, reason: error.message });
    }
  }
}
