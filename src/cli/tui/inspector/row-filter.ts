import type { RowIndex, RowLookup } from '../../../inspect/log/index/row-index.ts';
import type { KeyView } from '../../../inspect/model/log-format.ts';
import { FilteredLog } from '../../../inspect/tools/browse/filtered-log.ts';
import { RaftError } from '../../../lib/errors.ts';
import { sleep } from '../../../lib/sys/sleep.ts';
import type { InspectorEvent, InspectorState } from './inspector-state.ts';

const PROGRESS_INTERVAL_MS = 50;

export interface RowFilterOptions {
  readonly dispatch: (event: InspectorEvent) => void;
  /** Whether new matches must be held back, because a running search needs the row numbers to stay the same. */
  readonly isPaused: () => boolean;
  readonly onError: (error: unknown) => void;
  readonly keyView?: KeyView | undefined;
}

interface ActiveFilter {
  readonly id: number;
  readonly filteredRows: FilteredLog;
  readonly abortController: AbortController;
  isScanning: boolean;
}

/** Provides the rows that the inspector lists: all of them, or those that match the active filter. */
export class RowFilter {
  readonly #allRows: RowIndex;
  readonly #options: RowFilterOptions;
  #activeFilter: ActiveFilter | undefined;

  constructor(log: RowIndex, options: RowFilterOptions) {
    this.#allRows = log;
    this.#options = options;
  }

  get rows(): RowLookup {
    return this.#activeFilter?.filteredRows ?? this.#allRows;
  }

  /**
   * Applies the filter in the inspector's state, and scans newly indexed rows. Returns an event if the filter was
   * set, removed or rejected; the caller must apply that event and call this method again.
   */
  sync({ filter, cursor }: InspectorState): InspectorEvent | undefined {
    if (filter?.id === this.#activeFilter?.id) {
      if (filter?.isStopped === true) this.#activeFilter?.abortController.abort();
      else if (this.#activeFilter?.filteredRows.isFullyScanned === false) this.#startScan(this.#activeFilter);
      return undefined;
    }
    const { rows } = this;
    // The filter has changed. Keep the selected position, as a row number of the unfiltered log.
    const unfilteredRow =
      rows.rowCount === 0 ? (this.#activeFilter?.filteredRows.startPosition ?? 0) : rows.toUnfilteredRow(cursor);
    if (filter === undefined) {
      this.close();
      return { type: 'filter-changed', row: unfilteredRow };
    }
    const { pattern, hidesLeases, id } = filter;
    try {
      const filteredRows = new FilteredLog(
        this.#allRows,
        pattern,
        unfilteredRow,
        hidesLeases ? this.#options.keyView?.isLeaseTraffic : undefined,
      );
      this.close();
      this.#activeFilter = { id, filteredRows, abortController: new AbortController(), isScanning: false };
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      return { type: 'filter-refused', id, reason: error.message };
    }
    this.#startScan(this.#activeFilter);
    return { type: 'filter-changed', row: 0 };
  }

  /** Removes the filter and stops its scan. */
  close(): void {
    this.#activeFilter?.abortController.abort();
    this.#activeFilter?.filteredRows.close();
    this.#activeFilter = undefined;
  }

  #startScan(active: ActiveFilter): void {
    if (active.isScanning) return;
    active.isScanning = true;
    this.#scan(active)
      .catch(this.#options.onError)
      .finally(() => {
        active.isScanning = false;
      });
  }

  async #scan({ id, filteredRows, abortController: { signal } }: ActiveFilter): Promise<void> {
    const { dispatch, isPaused } = this.#options;
    try {
      do {
        const matches = await filteredRows.scan(PROGRESS_INTERVAL_MS, signal);
        while (isPaused() && !signal.aborted) await sleep(PROGRESS_INTERVAL_MS, signal);
        if (signal.aborted) return;
        const insertedAboveCount = filteredRows.applyScan(matches);
        const scannedFraction = filteredRows.isFullyScanned ? undefined : filteredRows.scannedFraction;
        dispatch({ type: 'filter-progress', id, insertedAboveCount, scannedFraction });
      } while (!filteredRows.isFullyScanned);
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      dispatch({ type: 'filter-refused', id, reason: error.message });
    }
  }
}
