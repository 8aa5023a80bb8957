// Runs the full-screen log inspector. This file does the I/O (indexing, reading, searching, drawing) and turns the
// results into events for the pure `reduceInspector`.

import { isDeepStrictEqual } from 'node:util';
import { createLogSource } from '../../../inspect/log/create-source.ts';
import type { SelectionLabel } from '../../../inspect/log/entry/selection.ts';
import type { Indexer, IndexerOptions, IndexerProgress } from '../../../inspect/log/index/log-indexer.ts';
import { getIndexName, type LogLocation } from '../../../inspect/log/locate.ts';
import { TAIL_POLL_INTERVAL_MS } from '../../../inspect/log/tail-log.ts';
import type { KeyView } from '../../../inspect/model/log-format.ts';
import { findRowByTime, type TimeMatch } from '../../../inspect/tools/browse/find-time.ts';
import { findNearestMatch } from '../../../inspect/tools/browse/search.ts';
import { prioritize, throttleBackgroundRuns } from '../../../inspect/tools/history/background-run.ts';
import { RaftError, toRaftError } from '../../../lib/errors.ts';
import { INDEX_MAX } from '../../../lib/limits.ts';
import { sleep } from '../../../lib/sys/sleep.ts';
import type { SuggestedFlags } from '../../../lib/text/suggestion.ts';
import type { MachineType } from '../../../machines/machine-type.ts';
import { parseTime } from '../../flags/time-flag.ts';
import { type FollowedNode, findLocalNode } from '../../log/followed-node.ts';
import type { LiveLog } from '../../log/live-log.ts';
import { loadMemberNames } from '../../log/member-names.ts';
import { copyToClipboard, getTerminalSize } from '../screen/full-screen.ts';
import { ScreenSession } from '../screen/screen-session.ts';
import { describeCopyResult, readClipboardText } from './clipboard-text.ts';
import { EntryEffectLoader, findChangeJumpTarget } from './history-loader.ts';
import { reduceInspector, setFilter } from './inspector-reducer.ts';
import {
  areRowsLoaded,
  createInspectorState,
  type EntryTarget,
  type InspectorEvent,
  type InspectorState,
  type TimeSearch,
} from './inspector-state.ts';
import { buildInspectorView, type InspectorView, measureScreen, renderInspectorScreen } from './inspector-view.tsx';
import { findRow } from './list-view.ts';
import { createMessageTimer } from './message-timer.ts';
import { holdCursor } from './navigation.ts';
import { RowFilter } from './row-filter.ts';
import { type InspectorData, readScreenContent, type ScreenContent } from './screen-content.ts';
import { SEARCH_PROGRESS_INTERVAL_MS, SearchRunner } from './search-runner.ts';
import { KvStateLoader } from './state-loader.ts';

export interface InspectRequest extends IndexerOptions {
  readonly location: LogLocation;
  readonly name: string;
  /** Set if the log is a copy from another host. */
  readonly live?: LiveLog | undefined;
  /** The value of `--dir`. That cluster may know the names of the members. */
  readonly clusterDir?: string | undefined;
  /** Names by ID that the log's files do not have. */
  readonly memberNames?: ReadonlyMap<string, string>;
  /** The flags with which another command reads the same files. */
  readonly sourceFlags?: SuggestedFlags;
  /** The machine whose state is shown. Default: the key-value store. */
  readonly machine?: MachineType | undefined;
  /** Whether to start at the end of the log and stay there as it grows. */
  readonly isFollowing: boolean;
  /** The entry to select at first. */
  readonly startAt?: bigint | EntryTarget | undefined;
  /** The filter to begin with, as typed after `&`. */
  readonly filter?: string | undefined;
  readonly areSecretsMasked: boolean;
  readonly ignoresCase?: boolean | undefined;
  /** Set if another screen has opened this one. */
  readonly quitsOnEscape?: boolean;
  /** The command-line flags that select entries, as shown in the title. */
  readonly selectionLabel?: SelectionLabel;
}

export type InspectorExit = NonNullable<InspectorState['exitReason']>;

/** If reading the visible rows takes longer than this, they are first drawn without their command previews. */
const PARTIAL_DRAW_DELAY_MS = 15;

/** The first frame is the slowest to lay out, so it waits longer for its previews. */
const FIRST_PARTIAL_DRAW_DELAY_MS = 300;

/** Delay until the first progress event, so that the first rows of a long log appear quickly. */
const FIRST_PROGRESS_DELAY_MS = 10;

/** Shows a log on the full screen until the user quits. Needs a terminal, whose settings it always restores. */
export async function runInspector(request: InspectRequest): Promise<InspectorExit> {
  return new Inspector(request, await request.location.segments[0].format?.openKeyView?.()).run();
}

class Inspector {
  readonly #request: InspectRequest;
  readonly #keyView: KeyView | undefined;
  #node: FollowedNode | undefined;
  readonly #indexer: Indexer;
  readonly #kvStateLoader: KvStateLoader;
  readonly #effectLoader: EntryEffectLoader;
  readonly #filter: RowFilter;
  readonly #abortController = new AbortController();
  readonly #screen = new ScreenSession<InspectorExit>();
  readonly #timeMessage = createMessageTimer(() => this.#dispatch({ type: 'message-expired' }));
  #state: InspectorState;
  #screenContent: ScreenContent = { rowContents: [], bytes: undefined };
  /** Whether `#screenContent` was described without names that are known by now. */
  #isContentStale = false;
  #isReading = false;
  #drawTimer: NodeJS.Timeout | undefined;
  #drawnView: InspectorView | undefined;
  #drawnStatus: string | undefined;
  readonly #searches = new SearchRunner({
    find: (search, options) =>
      'time' in search
        ? this.#searchByTime(search, options.signal)
        : findNearestMatch(this.#filter.rows, search, options),
    dispatch: (event) => this.#dispatch(event),
    onError: this.#screen.fail,
  });

  constructor(request: InspectRequest, keyView: KeyView | undefined) {
    this.#request = request;
    this.#keyView = keyView;
    this.#indexer = createLogSource(request.location).createIndexer(request);
    this.#kvStateLoader = new KvStateLoader(this.#indexer, {
      logName: request.name,
      machine: request.machine,
      live: request.live,
      onUpdate: () => this.#redraw(),
    });
    const { writerStatus, isFollowing, areSecretsMasked } = request;
    this.#effectLoader = new EntryEffectLoader(this.#indexer, this.#indexer.rows, {
      areSecretsMasked,
      writerStatus,
      live: request.live,
      keyView,
      logArguments: [request.name, request.sourceFlags ?? {}],
      onUpdate: () => this.#redraw(),
    });
    this.#filter = new RowFilter(this.#indexer.rows, {
      dispatch: (event) => this.#dispatch(event),
      keyView,
      isPaused: () => this.#state.search !== undefined,
      onError: this.#screen.fail,
    });
    // A filter adds its listener later, so its rows are still whole when this one runs.
    this.#indexer.rows.truncateListeners.add((keptCount) => {
      if (keptCount >= this.#indexer.rows.rowCount) return;
      this.#state = holdCursor(this.#state, keptCount, this.#filter.rows);
      this.#searches.sync(this.#state.search);
    });
    const indexName = getIndexName(request.location);
    // With --follow or a selection, the user has already said which entries to show.
    const isSeekingDamage = !isFollowing && request.selectionLabel === undefined && request.startAt === undefined;
    const options = { isFollowing, isSeekingDamage, areSecretsMasked, indexName, pendingJump: request.startAt };
    this.#state = {
      ...createInspectorState(getTerminalSize()),
      ...options,
      ignoresCase: request.ignoresCase,
      quitsOnEscape: request.quitsOnEscape,
      backlog: request.live?.backlog,
    };
    if (request.filter !== undefined) this.#state = setFilter(this.#state, request.filter);
  }

  async run(): Promise<InspectorExit> {
    try {
      return await this.#screen.run({
        onStart: () => this.#startIndexing(),
        onKey: (key) => this.#dispatch({ type: 'key', key }),
        onResize: () => this.#handleResize(),
      });
    } finally {
      this.#abortController.abort();
      this.#node?.[Symbol.dispose]();
      this.#searches.sync(undefined);
      this.#timeMessage(undefined);
      this.#filter.close();
      this.#kvStateLoader.close();
      this.#effectLoader.close();
    }
  }

  async #startIndexing(): Promise<void> {
    const { signal } = this.#abortController;
    const { live, clusterDir, selection } = this.#request;
    live?.follow(signal);
    this.#node = live?.node ?? (await findLocalNode(this.#request.location));
    await loadMemberNames(this.#request.location, clusterDir, this.#indexer.rows.members);
    void live?.warning?.then((message) => {
      if (message && !signal.aborted) this.#dispatch({ type: 'message-shown', message: `Warning: ${message}` });
    });
    // The names in a log of hashicorp/raft take another pass over it, so they wait until all of it is indexed.
    let areNamesPending = this.#request.location.segments[0].format?.loadServerNames !== undefined;
    const { members } = this.#indexer.rows;
    let namedIndex = 0;
    const onEvent = async (event: InspectorEvent) => {
      // A node that was added since the start has no name yet.
      const changedIndex = members.findChange(BigInt(INDEX_MAX))?.index ?? 0;
      if (changedIndex !== namedIndex) await loadMemberNames(this.#indexer.location, clusterDir, members);
      namedIndex = changedIndex;
      for (const [id, name] of this.#request.memberNames ?? []) members.names.set(id, name);
      await this.#handleEvent(event);
      if (!areNamesPending || this.#state.progress !== undefined) return;
      areNamesPending = false;
      const { loadServerNames } = await import('../../../inspect/log/names.ts');
      await loadServerNames(this.#request.location, this.#indexer.rows.members, signal);
      this.#isContentStale = true;
      if (!signal.aborted) await this.#handleEvent({ type: 'names-loaded' });
    };
    let hasFollowed = this.#request.isFollowing;
    const update: Indexer['update'] = async (options) => {
      // Merely browsing a log contacts no node.
      hasFollowed ||= this.#state.isFollowing;
      if (hasFollowed) this.#node?.poll();
      // `--grep` sees each entry once, so it needs the name of a new node beforehand.
      if (selection?.members) await loadMemberNames(this.#indexer.location, clusterDir, selection.members);
      // Read first, so that the rows are never older than the screen says.
      const backlog = live?.backlog;
      const isChanged = await this.#indexer.update(options);
      if (isDeepStrictEqual(backlog, this.#state.backlog)) return isChanged || this.#status !== this.#drawnStatus;
      this.#state = { ...this.#state, backlog };
      return true;
    };
    await keepIndexed({ update }, onEvent, { signal });
  }

  /** Changes whenever there is news to draw that is not in the log. */
  get #status(): string {
    return [this.#request.live?.status, this.#node?.label].join();
  }

  #handleResize(): void {
    this.#dispatch({ type: 'resized', size: getTerminalSize() });
    this.#drawnView = this.#buildView(this.#collectData());
    this.#screen.canvas.clearAndRedraw(renderInspectorScreen(this.#drawnView));
  }

  #buildView(data: InspectorData): InspectorView {
    return buildInspectorView(
      { ...this.#state, readError: this.#request.live?.problem ?? this.#state.readError },
      data,
    );
  }

  #collectData(): InspectorData {
    const { name, selectionLabel } = this.#request;
    const log = this.#filter.rows;
    // The loaders use row numbers of the unfiltered log.
    const unfilteredState = { ...this.#state, cursor: log.toUnfilteredRow(this.#state.cursor) };
    return {
      ...this.#screenContent,
      log,
      name,
      node: this.#node,
      selectionLabel,
      keyView: this.#keyView,
      kvState: this.#kvStateLoader.getKvState(unfilteredState),
      ...this.#effectLoader.load(unfilteredState, this.#screenContent.bytes, this.#screenContent.rowContents),
    };
  }

  #dispatch(event: InspectorEvent): void {
    this.#handleEvent(event).catch(this.#screen.fail);
  }

  /** Applies an event and starts the work that the new state calls for. Resolves when the result is on the screen. */
  async #handleEvent(event: InspectorEvent): Promise<void> {
    const { copyRequest } = this.#state;
    this.#reduce(event);
    if (this.#state.copyRequest !== copyRequest) this.#copySelectedRow();
    this.#syncFilter();
    if (this.#state.exitReason !== undefined) this.#screen.finish(this.#state.exitReason);
    this.#searches.sync(this.#state.search);
    await this.#readAndDraw();
  }

  #reduce(event: InspectorEvent): void {
    this.#state = reduceInspector(this.#state, event, this.#filter.rows);
    this.#timeMessage(this.#state.message);
  }

  /** Applies the filter that the state requests. Repeats while `sync` returns an event, which changes the state. */
  #syncFilter(): void {
    const event = this.#filter.sync(this.#state);
    if (event === undefined) return;
    this.#reduce(event);
    this.#syncFilter();
  }

  #copySelectedRow(): void {
    const row = findRow(this.#filter.rows, this.#state.cursor);
    if (row === undefined) return;
    readClipboardText(row, this.#state, this.#collectData().entryEffect, this.#keyView).then(
      (copied) => {
        if (copied !== undefined) copyToClipboard(copied.text);
        this.#dispatch({ type: 'message-shown', message: describeCopyResult(copied, this.#state.size.columns) });
      },
      (error) => this.#dispatch({ type: 'message-shown', message: toRaftError(error).message }),
    );
  }

  async #readAndDraw(): Promise<void> {
    const delayMs = this.#drawnView === undefined ? FIRST_PARTIAL_DRAW_DELAY_MS : PARTIAL_DRAW_DELAY_MS;
    this.#drawTimer ??= setTimeout(() => this.#redraw(), delayMs);
    // Do not start a second read: the running read repeats until it has caught up with the latest state.
    if (this.#isReading) return;
    this.#isReading = true;
    try {
      let lastReadState: InspectorState | undefined;
      while ((lastReadState !== this.#state || this.#isContentStale) && !this.#abortController.signal.aborted) {
        lastReadState = this.#state;
        const reusable = this.#isContentStale ? undefined : this.#screenContent;
        this.#isContentStale = false;
        this.#screenContent = await prioritize(readScreenContent(lastReadState, this.#filter.rows, reusable));
      }
      if (this.#screenContent.rowContents.some(({ type }) => type === 'changed')) this.#indexer.invalidate();
    } catch (error) {
      this.#reduce({ type: 'read-failed', reason: toRaftError(error).message });
    } finally {
      this.#isReading = false;
      this.#redraw();
    }
  }

  #redraw(): void {
    clearTimeout(this.#drawTimer);
    this.#drawTimer = undefined;
    // Drawing after exit would start background reads that nobody sees, and they would keep the process alive.
    if (this.#abortController.signal.aborted) return;
    const data = this.#collectData();
    // A jump to a key's next or previous change may have been waiting for the key's history to load.
    const indexOrMessage = findChangeJumpTarget(this.#state, data.entryEffect);
    if (indexOrMessage !== undefined) return this.#dispatch({ type: 'jump-target-found', indexOrMessage });
    const screenMetrics = measureScreen(this.#state, data);
    if (!isDeepStrictEqual(screenMetrics, this.#state.screenMetrics)) this.#reduce({ type: 'drawn', screenMetrics });
    const view = this.#buildView(data);
    if (!isDeepStrictEqual(view, this.#drawnView)) this.#screen.canvas.draw(renderInspectorScreen(view));
    this.#drawnView = view;
    this.#drawnStatus = this.#status;
  }

  /** Finds the first row at or after a time. Retries while rows are still loading. */
  async #searchByTime({ time }: TimeSearch, signal: AbortSignal): Promise<TimeMatch | undefined> {
    const { location } = this.#indexer;
    const timeMs = parseTime(time, { what: 'an index or a time' }).getTime();
    for (;;) {
      const wereRowsLoaded = areRowsLoaded(this.#state);
      // An earlier entry may be the first match.
      const match = this.#state.backlog?.earlierCount
        ? undefined
        : await findRowByTime(location, this.#filter.rows, timeMs, signal);
      if (match !== undefined || wereRowsLoaded || signal.aborted) return match;
      await sleep(SEARCH_PROGRESS_INTERVAL_MS, signal);
    }
  }
}

/** Polls the log and indexes new rows until `signal` aborts. Indexing pauses while `onEvent` runs. */
export async function keepIndexed(
  indexer: Pick<Indexer, 'update'>,
  onEvent: (event: InspectorEvent) => Promise<void>,
  { signal, pollMs = TAIL_POLL_INTERVAL_MS }: { readonly signal: AbortSignal; readonly pollMs?: number },
): Promise<void> {
  let nextReportAtMs = performance.now() + FIRST_PROGRESS_DELAY_MS;
  const onProgress = async (progress: IndexerProgress) => {
    if (performance.now() < nextReportAtMs) return;
    await onEvent({ type: 'indexed', progress });
    nextReportAtMs = performance.now() + pollMs;
  };
  let didLastUpdateFail = false;
  while (!signal.aborted) {
    try {
      const isChanged = await throttleBackgroundRuns(indexer.update({ signal, onProgress }));
      if ((isChanged || didLastUpdateFail) && !signal.aborted) await onEvent({ type: 'indexed', progress: undefined });
      didLastUpdateFail = false;
    } catch (error) {
      // The error may be transient, such as a renamed file, so report it and keep polling.
      if (!(error instanceof RaftError)) throw error;
      // A compaction can delete a file during a read. The next update no longer lists it.
      if (didLastUpdateFail || error.code !== 'no-such-file')
        await onEvent({ type: 'read-failed', reason: error.message });
      didLastUpdateFail = true;
    }
    await sleep(pollMs, signal);
  }
}
