import { parseTime } from '../../../src/cli/flags/time-flag.ts';
import { readClipboardText } from '../../../src/cli/tui/inspector/clipboard-text.ts';
import { EntryEffectLoader, findChangeJumpTarget } from '../../../src/cli/tui/inspector/history-loader.ts';
import { reduceInspector } from '../../../src/cli/tui/inspector/inspector-reducer.ts';
import {
  createInspectorState,
  type InspectorEvent,
  type InspectorState,
} from '../../../src/cli/tui/inspector/inspector-state.ts';
import {
  buildInspectorView,
  measureScreen,
  renderInspectorScreen,
} from '../../../src/cli/tui/inspector/inspector-view.tsx';
import { RowFilter } from '../../../src/cli/tui/inspector/row-filter.ts';
import {
  type InspectorData,
  readScreenContent,
  type ScreenContent,
} from '../../../src/cli/tui/inspector/screen-content.ts';
import { KvStateLoader } from '../../../src/cli/tui/inspector/state-loader.ts';
import { renderRows } from '../../../src/cli/tui/screen/canvas.ts';
import type { Line, TerminalSize } from '../../../src/cli/tui/screen/line.ts';
import { createLogSource } from '../../../src/inspect/log/create-source.ts';
import type { Selection, SelectionLabel } from '../../../src/inspect/log/entry/selection.ts';
import type { Indexer, IndexerProgress } from '../../../src/inspect/log/index/log-indexer.ts';
import { getIndexName, type LogLocation, locateLog } from '../../../src/inspect/log/locate.ts';
import type { KeyView } from '../../../src/inspect/model/log-format.ts';
import { FilteredLog } from '../../../src/inspect/tools/browse/filtered-log.ts';
import { findRowByTime } from '../../../src/inspect/tools/browse/find-time.ts';
import { findNearestMatch } from '../../../src/inspect/tools/browse/search.ts';
import { RaftError } from '../../../src/lib/errors.ts';
import { keysFrom } from './keys-from.ts';

/** Entries that alone are wanted. */
export interface Chosen {
  readonly selection: Selection;
  readonly filter: SelectionLabel;
}

/** The inspector without a terminal: the reducer, the view, and a real log. */
export class Inspected {
  readonly #indexer: Indexer;
  readonly #states: KvStateLoader;
  readonly #stories: EntryEffectLoader;
  readonly #rows: RowFilter;
  readonly #location: LogLocation;
  readonly #name: string;
  readonly #filter: SelectionLabel | undefined;
  readonly #keyView: KeyView | undefined;
  #content: ScreenContent = { rowContents: [], bytes: undefined };
  #hasNews: () => void = () => {};
  state: InspectorState;

  private constructor(
    location: LogLocation,
    name: string,
    size: TerminalSize,
    chosen: Chosen | undefined,
    keyView?: KeyView,
  ) {
    this.#keyView = keyView;
    this.#indexer = createLogSource(location).createIndexer(chosen);
    this.#filter = chosen?.filter;
    this.#states = new KvStateLoader(this.#indexer, {
      logName: name,
      onUpdate: () => this.#hasNews(),
    });
    this.#stories = new EntryEffectLoader(this.#indexer, this.#indexer.rows, {
      areSecretsMasked: true,
      keyView,
      logArguments: [name],
      onUpdate: () => this.#hasNews(),
    });
    this.#rows = new RowFilter(this.#indexer.rows, {
      dispatch: (event) => {
        this.#reduce(event);
        this.#hasNews();
      },
      keyView,
      isPaused: () => false,
      onError: (error) => {
        throw error;
      },
    });
    this.#name = name;
    this.#location = location;
    this.state = { ...createInspectorState(size), indexName: getIndexName(location) };
  }

  /** A log that is indexed as a whole. */
  static async open(
    log: string | LogLocation,
    size: TerminalSize,
    name = 'node.log',
    chosen?: Chosen,
  ): Promise<Inspected> {
    const location = typeof log === 'string' ? await locateLog(log) : log;
    const inspected = new Inspected(location, name, size, chosen, await location.segments[0].format?.openKeyView?.());
    await inspected.update();
    return inspected;
  }

  /** Takes in what the log holds now. With `progress`, the viewer believes that indexing goes on. */
  async update(progress?: IndexerProgress): Promise<void> {
    await this.#indexer.update();
    await this.tell({ type: 'indexed', progress });
  }

  async tell(event: InspectorEvent): Promise<void> {
    this.#reduce(event);
    for (let next = this.#rows.sync(this.state); next !== undefined; next = this.#rows.sync(this.state))
      this.#reduce(next);
    while (this.#isFiltering()) await this.#news();
    // The scan may have refused the filter.
    const change = this.#rows.sync(this.state);
    if (change !== undefined) this.#reduce(change);
    this.#content = await readScreenContent(this.state, this.#rows.rows, this.#content);
    if (this.#content.rowContents.some(({ type }) => type === 'changed')) this.#indexer.invalidate();
    while (this.#isReading()) await this.#news();
    const place = findChangeJumpTarget(this.state, this.#shown().entryEffect);
    if (place !== undefined) return await this.tell({ type: 'jump-target-found', indexOrMessage: place });
    this.#reduce({ type: 'drawn', screenMetrics: measureScreen(this.state, this.#shown()) });
  }

  #reduce(event: InspectorEvent): void {
    this.state = reduceInspector(this.state, event, this.#rows.rows);
  }

  #news(): Promise<void> {
    return new Promise((resolve) => {
      this.#hasNews = resolve;
    });
  }

  #isFiltering(): boolean {
    const { rows } = this.#rows;
    return this.state.filter !== undefined && rows instanceof FilteredLog && !rows.isFullyScanned;
  }

  #isReading(): boolean {
    const { kvState, entryEffect } = this.#shown();
    if (this.#stories.isReadingOutcomes) return true;
    const answer = entryEffect?.history;
    return (
      kvState?.type === 'replaying' || answer?.type === 'reading' || (answer?.type === 'changes' && answer.isReading)
    );
  }

  /** Presses keys, one after the other: letters, and names in angle brackets. */
  async press(keys: string): Promise<void> {
    for (const key of keysFrom(keys)) await this.tell({ type: 'key', key });
  }

  /** Ends a search that is under way as it would end. */
  async search(): Promise<void> {
    const { search } = this.state;
    if (search === undefined) return;
    const { id } = search;
    try {
      const { signal } = new AbortController();
      const found =
        'time' in search
          ? await findRowByTime(
              this.#location,
              this.#rows.rows,
              parseTime(search.time, { what: 'an index or a time' }).getTime(),
              signal,
            )
          : await findNearestMatch(this.#rows.rows, search, { signal }).then((row) =>
              row === undefined ? undefined : { row },
            );
      const outcome = found === undefined ? ({ type: 'nothing' } as const) : ({ type: 'found', ...found } as const);
      await this.tell({ type: 'search-ended', id, outcome });
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      await this.tell({ type: 'search-ended', id, outcome: { type: 'refused', reason: error.message } });
    }
  }

  /** Presses a key that copies, and returns the text. */
  async copy(key: 'y' | 'Y'): Promise<string | undefined> {
    await this.press(key);
    const { log, entryEffect } = this.#shown();
    return (await readClipboardText(log.getRow(this.state.cursor), this.state, entryEffect, this.#keyView))?.text;
  }

  get rowCount(): number {
    return this.#rows.rows.rowCount;
  }

  /** The styled text inside the panels. */
  get lines(): readonly Line[] {
    const { list, details } = buildInspectorView(this.state, this.#shown());
    return [list, ...details].flatMap((panel) => (Array.isArray(panel?.children) ? panel.children : []));
  }

  #shown(): InspectorData {
    const log = this.#rows.rows;
    const inWhole = { ...this.state, cursor: log.toUnfilteredRow(this.state.cursor) };
    return {
      log,
      name: this.#name,
      selectionLabel: this.#filter,
      ...this.#content,
      keyView: this.#keyView,
      kvState: this.#states.getKvState(inWhole),
      ...this.#stories.load(inWhole, this.#content.bytes, this.#content.rowContents),
    };
  }

  /** Applies the log no more. */
  close(): void {
    this.#states.close();
    this.#stories.close();
    this.#rows.close();
  }

  get frame(): string {
    return renderRows(
      renderInspectorScreen(buildInspectorView(this.state, this.#shown())),
      this.state.size.columns,
    ).join('\n');
  }

  /** The index of the entry that one is at, or the kind of damage. */
  get at(): string {
    const row = this.#rows.rows.getRow(this.state.cursor);
    return row.type === 'entry' ? String(row.index) : row.kind;
  }
}
