// Runs the inspector on several logs. This file does the I/O, and turns the results into events for `reduceTable`.

import { isDeepStrictEqual } from 'node:util';
import { SecretMasker } from '../../../../inspect/log/entry/secrets.ts';
import type { UpdateOptions } from '../../../../inspect/log/index/log-indexer.ts';
import type { LogTable } from '../../../../inspect/tools/browse/log-table.ts';
import { findTableMatch } from '../../../../inspect/tools/browse/table-search.ts';
import { toRaftError } from '../../../../lib/errors.ts';
import { getTerminalSize } from '../../screen/full-screen.ts';
import { ScreenSession } from '../../screen/screen-session.ts';
import {
  computeInspectorLayout,
  createInspectorState,
  type InspectorEvent,
  type InspectorState,
} from '../inspector-state.ts';
import { type InspectorView, renderInspectorScreen } from '../inspector-view.tsx';
import { createMessageTimer } from '../message-timer.ts';
import { carryCursor } from '../navigation.ts';
import { type InspectorExit, type InspectRequest, keepIndexed, runInspector } from '../run-inspector.ts';
import { SearchRunner } from '../search-runner.ts';
import { readDescribedRows, shortenNames } from './table-lines.ts';
import { buildTableView, describeReplacement, reduceTable } from './table-view.ts';

/** Drawing reads only one copy of each entry. The others are checked for new damage this often. */
const CHECK_INTERVAL_MS = 500;

export type ViewOptions = Pick<
  InspectRequest,
  'isFollowing' | 'areSecretsMasked' | 'ignoresCase' | 'startAt' | 'filter' | 'quitsOnEscape'
>;

interface TableOptions extends ViewOptions {
  /** Shows one log alone. Default: the inspector, on the column's files. */
  readonly inspectColumn?: (column: number, options: ViewOptions) => Promise<InspectorExit>;
}

/** Shows logs side by side until the user quits. Needs a terminal, whose settings it always restores. */
export async function runTable(table: LogTable, options: TableOptions): Promise<InspectorExit> {
  return new TableScreen(table, options).run();
}

class TableScreen {
  readonly #table: LogTable;
  readonly #options: TableOptions;
  #screen = new ScreenSession<InspectorExit | 'open'>();
  #state: InspectorState;
  #rows: LogTable['rows'];
  readonly #timeMessage = createMessageTimer(() =>
    this.#handleEvent({ type: 'message-expired' }).catch(this.#screen.fail),
  );
  readonly #searches = new SearchRunner({
    find: async (search, options) => ('time' in search ? undefined : findTableMatch(this.#table, search, options)),
    dispatch: (event) => void this.#handleEvent(event).catch(this.#screen.fail),
    onError: (error) => this.#screen.fail(error),
  });
  #checkedAtMs = 0;
  #isReading = false;
  #drawnView: InspectorView | undefined;

  constructor(table: LogTable, options: TableOptions) {
    this.#table = table;
    this.#options = options;
    this.#rows = table.rows;
    const { isFollowing, ignoresCase, quitsOnEscape } = options;
    this.#state = {
      ...createInspectorState(getTerminalSize()),
      selectedLog: 0,
      ignoresCase,
      quitsOnEscape,
      backlog: table.members.backlog,
      isFollowing,
      isSeekingDamage: !isFollowing,
    };
  }

  get #names(): readonly string[] {
    const { columns, members } = this.#table;
    const names = members.names?.slice(0, columns.length) ?? shortenNames(columns.map(({ log }) => log.name));
    return names.map((name, i) => (members.removedColumns.includes(i) ? `(${name})` : name));
  }

  async run(): Promise<InspectorExit> {
    const abortController = new AbortController();
    let updating: Promise<void> | undefined;
    try {
      for (;;) {
        const exitReason = await this.#screen.run({
          onStart: () => {
            this.#handleResize();
            // The comparison goes on while a single log is open, so it starts only once.
            updating ??= keepIndexed(
              { update: (options) => this.#update(options) },
              (event) => this.#handleEvent(event),
              abortController,
            );
            return updating;
          },
          onKey: (key) => void this.#handleEvent({ type: 'key', key }).catch(this.#screen.fail),
          onResize: () => this.#handleResize(),
        });
        if (exitReason !== 'open') return exitReason;
        if ((await this.#openSelectedLog()) === 'interrupted') return 'interrupted';
        this.#screen = new ScreenSession();
      }
    } finally {
      abortController.abort();
      this.#searches.sync(undefined);
    }
  }

  async #update(options: UpdateOptions | undefined): Promise<boolean> {
    if (performance.now() - this.#checkedAtMs >= CHECK_INTERVAL_MS) {
      this.#checkedAtMs = performance.now();
      const { listTop } = this.#state;
      await this.#table.checkRows(listTop, listTop + computeInspectorLayout(this.#state).listRows);
    }
    const isChanged = await this.#table.update(options);
    if (isChanged) this.#state = { ...this.#state, backlog: this.#table.members.backlog };
    return isChanged;
  }

  async #openSelectedLog(): Promise<InspectorExit | undefined> {
    const { selectedLog = 0, cursor, isFollowing } = this.#state;
    const column = this.#table.columns[selectedLog];
    const log = column && { ...column.log, location: column.indexer.location, memberNames: column.rows.members.names };
    const startAt = isFollowing || cursor >= this.#rows.rowCount ? undefined : this.#rows.at(cursor).index;
    const { inspectColumn, areSecretsMasked, ignoresCase } = this.#options;
    const options = { areSecretsMasked, ignoresCase, isFollowing, startAt };
    return log && (await (inspectColumn?.(selectedLog, options) ?? runInspector({ ...log, ...options })));
  }

  #handleResize(): void {
    if (this.#drawnView !== undefined) this.#screen.canvas.clearAndRedraw(renderInspectorScreen(this.#drawnView));
    this.#handleEvent({ type: 'resized', size: getTerminalSize() }).catch(this.#screen.fail);
  }

  async #handleEvent(event: InspectorEvent): Promise<void> {
    const { rows } = this.#table;
    const replacement = rows === this.#rows ? undefined : describeReplacement(this.#rows, rows, this.#names);
    this.#state = carryCursor(this.#state, this.#rows, rows);
    this.#rows = rows;
    const { isOpeningLog, ...state } = reduceTable(this.#state, event, rows);
    this.#state = { ...state, message: replacement ?? state.message };
    this.#timeMessage(this.#state.message);
    this.#searches.sync(state.search);
    if (state.exitReason !== undefined || isOpeningLog) return this.#screen.finish(state.exitReason ?? 'open');
    // Do not start a second read: the running read repeats until it has caught up with the latest state.
    if (this.#isReading) return;
    this.#isReading = true;
    try {
      while (!(await this.#readAndDraw()));
    } finally {
      this.#isReading = false;
    }
  }

  /** Returns whether the screen shows the latest state. */
  async #readAndDraw(): Promise<boolean> {
    const [state, { rows, members }, names] = [this.#state, this.#table, this.#names];
    const listEnd = state.listTop + computeInspectorLayout(state).listRows;
    const secrets = new SecretMasker(this.#options.areSecretsMasked);
    let readError = members.problem ?? this.#table.failure?.message ?? state.readError;
    const visibleRows = await readDescribedRows(this.#table, state.listTop, listEnd, secrets).catch((error) => {
      readError = toRaftError(error).message;
      return [];
    });
    const { detailTopMax, ...view } = buildTableView({ ...state, readError }, { rows, names, members, visibleRows });
    if (!isDeepStrictEqual(view, this.#drawnView)) this.#screen.canvas.draw(renderInspectorScreen(view));
    this.#drawnView = view;
    if (state !== this.#state) return false;
    this.#state = reduceTable(state, { type: 'drawn', screenMetrics: { ...state.screenMetrics, detailTopMax } }, rows);
    return true;
  }
}
