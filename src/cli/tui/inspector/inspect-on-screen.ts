import { isDeepStrictEqual } from 'node:util';
import { type FoundTime, findRowByTime } from '../../../inspect/browse/find-time.ts';
import type { Indexer, IndexOptions } from '../../../inspect/browse/log-indexer.ts';
import { findNearestMatch } from '../../../inspect/browse/search.ts';
import type { SelectionLabel } from '../../../inspect/entry/selection.ts';
import type { LogLocation } from '../../../inspect/source/locate.ts';
import { createLogSource } from '../../../inspect/source/source-of.ts';
import { RaftError, toRaftError } from '../../../lib/errors.ts';
import { sleep } from '../../../lib/sys/sleep.ts';
import { copyToClipboard, terminalSize } from '../screen/full-screen.ts';
import { ScreenSession } from '../screen/screen-session.ts';
import { copiedFrom, copiedWords } from './copied.ts';
import { reduce } from './inspector-reducer.ts';
import {
  areRowsKnown,
  type InspectorEvent,
  type InspectorState,
  initialState,
  type RunningSearch,
  type TimeSearch,
} from './inspector-state.ts';
import { drawnOn, frameOf } from './inspector-view.ts';
import { keepIndexed } from './keep-indexed.ts';
import { RowFilter } from './row-filter.ts';
import { type InspectorData, readScreen, type ScreenContent } from './screen-content.ts';
import { StateLoader } from './state-loader.ts';
import { placeOfChange, StoryLoader } from './story-loader.ts';

export interface InspectRequest extends IndexOptions {
  readonly location: LogLocation;
  /** For the title. */
  readonly name: string;
  /** Start at the end of the log, and stay there while it grows. */
  readonly isFollowing: boolean;
  readonly areSecretsMasked: boolean;
  /** The time that a text means at an entry of that time, in milliseconds since 1970. Errors: `usage`. */
  readonly timeNear: (text: string, nearMs?: number) => number;
  /** Describes `selection`. */
  readonly filter?: SelectionLabel;
}

/** How the user left the inspector. */
export type InspectEnd = NonNullable<InspectorState['end']>;

/** If reading a screen takes longer than this, in milliseconds, its rows are first drawn without their commands. */
const DRAW_WITHOUT_CONTENT_MS = 15;

/** Time between two reports of a search, in milliseconds. */
const SEARCH_PROGRESS_MS = 100;

/**
 * Shows a log on the full screen until the user leaves. Standard input and output must be terminals; they are always
 * restored.
 */
export async function inspectOnScreen(request: InspectRequest): Promise<InspectEnd> {
  return new Inspector(request).run();
}

class Inspector {
  readonly #request: InspectRequest;
  readonly #indexer: Indexer;
  readonly #states: StateLoader;
  readonly #stories: StoryLoader;
  readonly #filter: RowFilter;
  readonly #ending = new AbortController();
  readonly #session = new ScreenSession<InspectEnd>();
  #state: InspectorState;
  #content: ScreenContent = { contents: [], bytes: undefined };
  #isReading = false;
  #searching: { readonly search: RunningSearch; readonly ending: AbortController } | undefined;

  constructor(request: InspectRequest) {
    this.#request = request;
    this.#indexer = createLogSource(request.location).createIndexer(request);
    this.#states = new StateLoader(request.location, this.#indexer.index, {
      name: request.name,
      onUpdate: () => this.#redraw(),
    });
    const { writer, isFollowing, areSecretsMasked } = request;
    this.#stories = new StoryLoader(request.location, this.#indexer.index, {
      areSecretsMasked,
      ...(writer === undefined ? {} : { writer }),
      onUpdate: () => this.#redraw(),
    });
    this.#filter = new RowFilter(this.#indexer.index, {
      tell: (event) => this.#dispatch(event),
      isHeld: () => this.#searching !== undefined,
      fail: this.#session.fail,
    });
    this.#state = { ...initialState(terminalSize()), isFollowing, areSecretsMasked };
  }

  async run(): Promise<InspectEnd> {
    try {
      return await this.#session.run({
        open: () => this.#open(),
        onKey: (key) => this.#dispatch({ type: 'key', key }),
        onResize: () => this.#resized(),
      });
    } finally {
      this.#ending.abort();
      this.#searching?.ending.abort();
      this.#filter.close();
      this.#states.close();
      this.#stories.close();
    }
  }

  async #open(): Promise<void> {
    let ink: Promise<void> | undefined;
    const onEvent = async (event: InspectorEvent) => {
      await this.#take(event);
      // Ink takes long to load: the first rows are drawn without it.
      ink ??= this.#session.canvas.loadInk();
      await ink;
    };
    await keepIndexed(this.#indexer, onEvent, { signal: this.#ending.signal });
  }

  #resized(): void {
    this.#dispatch({ type: 'resized', size: terminalSize() });
    this.#session.canvas.redrawWhole(frameOf(this.#state, this.#shown()));
  }

  #shown(): InspectorData {
    const { name, filter } = this.#request;
    const log = this.#filter.rows;
    // The loaders know the whole log.
    const inWhole = { ...this.#state, cursor: log.toUnfilteredRow(this.#state.cursor) };
    return {
      ...this.#content,
      log,
      name,
      filter,
      state: this.#states.answer(inWhole),
      story: this.#stories.answer(inWhole, this.#content.bytes),
    };
  }

  #dispatch(event: InspectorEvent): void {
    this.#take(event).catch(this.#session.fail);
  }

  /** Resolves when the result is on the screen. */
  async #take(event: InspectorEvent): Promise<void> {
    const { copyCount } = this.#state;
    this.#reduce(event);
    if (this.#state.copyCount > copyCount) this.#copy();
    for (
      let next = this.#filter.follow(this.#state);
      next !== undefined;
      next = this.#filter.follow(this.#state)
    )
      this.#reduce(next);
    if (this.#state.end !== undefined) this.#session.end(this.#state.end);
    this.#search();
    await this.#readAndDraw();
  }

  #reduce(event: InspectorEvent): void {
    this.#state = reduce(this.#state, event, this.#filter.rows);
  }

  #copy(): void {
    const { rows } = this.#filter;
    if (this.#state.cursor >= rows.rowCount) return;
    copiedFrom(rows.getRow(this.#state.cursor), this.#state).then(
      (copied) => {
        if (copied !== undefined) copyToClipboard(copied.text);
        this.#dispatch({ type: 'told', message: copiedWords(copied) });
      },
      (error) => this.#dispatch({ type: 'told', message: toRaftError(error).message }),
    );
  }

  async #readAndDraw(): Promise<void> {
    // A read that is under way goes on until it has what the latest state needs.
    if (this.#isReading) return this.#redraw();
    this.#isReading = true;
    const patience = setTimeout(() => this.#redraw(), DRAW_WITHOUT_CONTENT_MS);
    try {
      for (let read: InspectorState | undefined; read !== this.#state && !this.#ending.signal.aborted; ) {
        read = this.#state;
        this.#content = await readScreen(read, this.#filter.rows);
      }
    } catch (error) {
      this.#reduce({ type: 'failed', reason: toRaftError(error).message });
    } finally {
      this.#isReading = false;
      clearTimeout(patience);
      this.#redraw();
    }
  }

  #redraw(): void {
    // What the screen asks for would be read although nobody sees it, and the process would go on until then.
    if (this.#ending.signal.aborted) return;
    const shown = this.#shown();
    const place = placeOfChange(this.#state, shown.story);
    if (place !== undefined) return this.#dispatch({ type: 'change-known', place });
    const drawn = drawnOn(this.#state, shown);
    if (!isDeepStrictEqual(drawn, this.#state.drawn)) this.#reduce({ type: 'drawn', drawn });
    this.#session.canvas.draw(frameOf(this.#state, shown));
  }

  /** Starts the search of the current state, and ends the one before. */
  #search(): void {
    const { search } = this.#state;
    if (search?.number === this.#searching?.search.number) return;
    this.#searching?.ending.abort();
    this.#searching = undefined;
    if (search === undefined) return;
    const ending = new AbortController();
    this.#searching = { search, ending };
    this.#find(search, ending.signal).catch(this.#session.fail);
  }

  async #find(search: RunningSearch, signal: AbortSignal): Promise<void> {
    const { number } = search;
    let reportedMs = performance.now();
    const onProgress = (row: number) => {
      if (signal.aborted || performance.now() - reportedMs < SEARCH_PROGRESS_MS) return;
      reportedMs = performance.now();
      this.#dispatch({ type: 'search-at', number, row });
    };
    try {
      const found =
        'time' in search
          ? await this.#findTime(search, signal)
          : await findNearestMatch(this.#filter.rows, search, { signal, onProgress }).then((row) =>
              row === undefined ? undefined : { row },
            );
      if (signal.aborted) return;
      const outcome =
        found === undefined ? ({ type: 'nothing' } as const) : ({ type: 'found', ...found } as const);
      this.#dispatch({ type: 'search-ended', number, outcome });
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      this.#dispatch({ type: 'search-ended', number, outcome: { type: 'refused', reason: error.message } });
    }
  }

  async #findTime({ time, fromRow }: TimeSearch, signal: AbortSignal): Promise<FoundTime | undefined> {
    const { location, timeNear } = this.#request;
    const timeMs = (nearMs: number | undefined) => timeNear(time, nearMs);
    for (;;) {
      const areKnown = areRowsKnown(this.#state);
      const found = await findRowByTime(location, this.#filter.rows, { timeMs, fromRow }, signal);
      if (found !== undefined || areKnown || signal.aborted) return found;
      await sleep(SEARCH_PROGRESS_MS, signal);
    }
  }
}
