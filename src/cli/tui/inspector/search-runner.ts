import type { TimeMatch } from '../../../inspect/tools/browse/find-time.ts';
import type { SearchOptions } from '../../../inspect/tools/browse/search.ts';
import { RaftError } from '../../../lib/errors.ts';
import type { InspectorEvent, RunningSearch } from './inspector-state.ts';

export const SEARCH_PROGRESS_INTERVAL_MS = 100;

interface SearchRunnerDeps {
  /** Returns a row, or undefined if nothing matches. */
  find(search: RunningSearch, options: SearchOptions): Promise<number | TimeMatch | undefined>;
  dispatch(event: InspectorEvent): void;
  onError(error: unknown): void;
}

/** Runs a view's search in the background, and turns its progress and its result into events. */
export class SearchRunner {
  readonly #deps: SearchRunnerDeps;
  #active: { readonly id: number; readonly abortController: AbortController } | undefined;

  constructor(deps: SearchRunnerDeps) {
    this.#deps = deps;
  }

  /** Starts the search that the state requests, and cancels the previous one. */
  sync(search: RunningSearch | undefined): void {
    if (search?.id === this.#active?.id) return;
    this.#active?.abortController.abort();
    this.#active = undefined;
    if (search === undefined) return;
    const abortController = new AbortController();
    this.#active = { id: search.id, abortController };
    this.#run(search, abortController.signal).catch(this.#deps.onError);
  }

  async #run(search: RunningSearch, signal: AbortSignal): Promise<void> {
    const { find, dispatch } = this.#deps;
    const { id } = search;
    let lastReportAtMs = performance.now();
    const onProgress = (row: number) => {
      if (signal.aborted || performance.now() - lastReportAtMs < SEARCH_PROGRESS_INTERVAL_MS) return;
      lastReportAtMs = performance.now();
      dispatch({ type: 'search-progress', id, row });
    };
    try {
      const found = await find(search, { signal, onProgress });
      if (signal.aborted) return;
      const match = typeof found === 'number' ? { row: found } : found;
      dispatch({ type: 'search-ended', id, outcome: match ? { type: 'found', ...match } : { type: 'nothing' } });
    } catch (error) {
      // The rows of a cancelled search may be gone.
      if (signal.aborted) return;
      if (!(error instanceof RaftError)) throw error;
      dispatch({ type: 'search-ended', id, outcome: { type: 'refused', reason: error.message } });
    }
  }
}
