// The state, events and layout of the log inspector. A row is one line of its list: an entry or a damaged region. Row
// numbers count from 0 and are not log indexes.

import { type Backlog, lacksEntries } from '../../../inspect/log/index/coverage.ts';
import type { IndexerProgress } from '../../../inspect/log/index/log-indexer.ts';
import type { IndexName } from '../../../inspect/log/locate.ts';
import type { SearchRequest } from '../../../inspect/tools/browse/search.ts';
import type { Key } from '../screen/keys.ts';
import type { TerminalSize } from '../screen/line.ts';
import { PANEL_FRAME } from '../screen/line.ts';
import { measurePage } from '../screen/page-view.ts';
import type { Bookmark } from './bookmark.ts';

/** Which panes are visible: both the list and the detail (`split`), or one of them. */
export type PaneMode = 'split' | 'detail' | 'list';

/** The input that the user is typing in the status line. */
export interface Prompt {
  readonly type: 'index' | 'offset' | 'search' | 'filter';
  readonly text: string;
  /** The cursor position in `text`; undefined means the end. */
  readonly cursorOffset?: number | undefined;
  /** Set while browsing the input history: how many steps back, and the text that was typed before browsing. */
  readonly historyPosition?: { readonly steps: number; readonly text: string } | undefined;
}

/** A search that has scanned up to `reachedRow`. Results with another `id` are stale and are ignored. */
export type RunningSearch = (SearchRequest | TimeSearch) & {
  readonly id: number;
  readonly reachedRow: number;
  /** Whether rows were still loading when it started. */
  readonly isPartial: boolean;
};

/** A search for the first entry at or after `time`, which is the unparsed text that the user typed. */
export interface TimeSearch {
  readonly time: string;
  readonly fromRow: number;
}

/** A filter that restricts the list to matching rows. Results with another `id` are stale and are ignored. */
export interface ListFilter {
  readonly pattern: string;
  readonly hidesLeases: boolean;
  readonly id: number;
  /** The fraction of the log scanned so far, from 0 to 1; undefined once the scan is complete. */
  readonly scannedFraction: number | undefined;
  /** Whether the user has cancelled the scan with Esc. The filter itself stays. */
  readonly isStopped: boolean;
}

/** Measurements of a rendered screen, which the reducer needs to handle keys. */
export interface ScreenMetrics {
  /** Negative if the key-value state opens at a changed key, so that the keys above it can be scrolled into view. */
  readonly detailTopMin: number;
  /** How far the detail pane or the key-value state can scroll, whichever is further. */
  readonly detailTopMax: number;
  readonly detailFormat: DetailFormat;
  /** The width of the longest command preview in the visible rows. */
  readonly commandWidthMax: number;
  /** Whether any entry listed so far had a timestamp. If so, the list has a time column. */
  readonly hasTimestamps: boolean;
  /** The length of the longest caller's name listed so far. Unless it is 0, the list has a caller column. */
  readonly callerLengthMax: number;
  /** The keys that do nothing in this kind of log, as the help names them. */
  readonly unusedKeys: readonly string[];
}

export type DetailFormat = 'hex' | 'text';

/** A jump to the next or previous entry that changes the selected key of the key-value store. */
export type KeyChangeJump = 'next change' | 'previous change';

/** Where the cursor was when the log dropped rows to index them again, and the search that this interrupted. */
interface HeldCursor extends Pick<InspectorState, 'cursor' | 'listTop'> {
  readonly bookmark: Bookmark;
  readonly search?: RunningSearch | undefined;
  /** Whether the log has ended before the entry since. */
  readonly isAwaited?: boolean;
  /** Whether indexing has finished since. */
  readonly isIndexed: boolean;
}

/** Everything that the screen depends on, except the log. Names that end in `Top` are scroll positions. */
export interface InspectorState {
  readonly size: TerminalSize;
  /** The number of the selected row. */
  readonly cursor: number;
  readonly heldCursor?: HeldCursor | undefined;
  /** The number of the first visible row. */
  readonly listTop: number;
  readonly pane: PaneMode;
  /** Set only if several logs are shown side by side: the number of the selected one. */
  readonly selectedLog?: number | undefined;
  /** Set when the user asks to see the selected log alone. */
  readonly isOpeningLog?: boolean;
  /** The user's choice for the detail pane. If undefined, only damage and binary commands are shown as hex. */
  readonly chosenFormat: DetailFormat | undefined;
  readonly detailTop: number;
  readonly screenMetrics: ScreenMetrics;
  /** The horizontal scroll offset of the command column. */
  readonly commandScrollColumns: number;
  /** Set while the key-value state is shown. `paneBefore` is the pane to restore afterwards, if any. */
  readonly stateView: { readonly paneBefore: PaneMode | undefined } | undefined;
  /** Whether the cursor stays on the last row as the log grows. */
  readonly isFollowing: boolean;
  /** Whether the first fatal damage is selected once indexing finds it. Any key cancels this. */
  readonly isSeekingDamage: boolean;
  readonly areSecretsMasked: boolean;
  readonly indexName: IndexName;
  /** The first visible line of the help; undefined if the help is closed. */
  readonly helpTop: number | undefined;
  readonly prompt: Prompt | undefined;
  /** Newest first. */
  readonly promptHistory: readonly Pick<Prompt, 'type' | 'text'>[];
  /** The last search pattern, a regular expression. */
  readonly pattern: string | undefined;
  readonly ignoresCase?: boolean | undefined;
  readonly search: RunningSearch | undefined;
  readonly filter: ListFilter | undefined;
  /** The `id` of the most recently started search or filter. */
  readonly lastScanId: number;
  /** The marked rows by mark name. */
  readonly marks: ReadonlyMap<string, Bookmark | undefined>;
  /** The pending part of a multi-key sequence, such as `10` of `10G`. */
  readonly pendingKeys: string;
  /** The row that was selected before the last jump. */
  readonly rowBeforeJump: Bookmark | undefined;
  /** Selects one of the keys that the selected entry writes, modulo the number of those keys. */
  readonly storeKeyPosition: number;
  /** A jump to an entry or either end that waits for rows, or a `KeyChangeJump` that waits for a key's history. */
  readonly pendingJump: bigint | EntryTarget | 'start' | 'end' | KeyChangeJump | undefined;
  /** Each new request triggers a copy to the clipboard. */
  readonly copyRequest: { readonly what: 'value' | 'undelete command' } | undefined;
  /** A message that the status line shows until it expires or a key is pressed. */
  readonly message: string | undefined;
  /** The last error from reading the log. It is shown until indexing succeeds again. */
  readonly readError: string | undefined;
  /** The progress of indexing; undefined once the whole log is indexed. */
  readonly progress: IndexerProgress | undefined;
  /** Set if the rows come from other hosts. */
  readonly backlog?: Backlog | undefined;
  /** Whether Esc quits if it has nothing else to stop. */
  readonly quitsOnEscape?: boolean | undefined;
  readonly exitReason: 'quit' | 'interrupted' | undefined;
}

/** An entry that a node has reported: the one at an index, or the first one of a term. */
export type EntryTarget = { readonly by: 'index' | 'term'; readonly value: bigint };

export type InspectorEvent =
  | { readonly type: 'key'; readonly key: Key }
  | { readonly type: 'resized'; readonly size: TerminalSize }
  | { readonly type: 'indexed'; readonly progress: IndexerProgress | undefined }
  | { readonly type: 'names-loaded' }
  // Background work has a message for the status line.
  | { readonly type: 'message-shown'; readonly message: string }
  | { readonly type: 'message-expired' }
  | { readonly type: 'read-failed'; readonly reason: string }
  | { readonly type: 'drawn'; readonly screenMetrics: ScreenMetrics }
  /** The target of a pending `KeyChangeJump` is known: its log index, or a message if there is none. */
  | { readonly type: 'jump-target-found'; readonly indexOrMessage: bigint | string }
  /** A filter was set or removed, so the list has different rows. `row` is the one to select. */
  | { readonly type: 'filter-changed'; readonly row: number }
  /** The filter's scan has made progress. `insertedAboveCount` new matches precede the rows already listed. */
  | {
      readonly type: 'filter-progress';
      readonly id: number;
      readonly insertedAboveCount: number;
      readonly scannedFraction: number | undefined;
    }
  // The filter's pattern is invalid, or its scan failed.
  | { readonly type: 'filter-refused'; readonly id: number; readonly reason: string }
  | { readonly type: 'search-progress'; readonly id: number; readonly row: number }
  | { readonly type: 'search-ended'; readonly id: number; readonly outcome: SearchOutcome };

export type SearchOutcome =
  | { readonly type: 'found'; readonly row: number; readonly note?: string | undefined }
  | { readonly type: 'nothing' }
  | { readonly type: 'refused'; readonly reason: string };

export function createInspectorState(size: TerminalSize): InspectorState {
  return {
    size,
    cursor: 0,
    listTop: 0,
    pane: 'split',
    chosenFormat: undefined,
    detailTop: 0,
    screenMetrics: {
      detailTopMin: 0,
      detailTopMax: 0,
      detailFormat: 'text',
      commandWidthMax: 0,
      hasTimestamps: false,
      callerLengthMax: 0,
      unusedKeys: [],
    },
    commandScrollColumns: 0,
    stateView: undefined,
    isFollowing: false,
    isSeekingDamage: false,
    areSecretsMasked: true,
    indexName: 'index',
    helpTop: undefined,
    prompt: undefined,
    promptHistory: [],
    pattern: undefined,
    search: undefined,
    filter: undefined,
    lastScanId: 0,
    marks: new Map(),
    pendingKeys: '',
    rowBeforeJump: undefined,
    storeKeyPosition: 0,
    pendingJump: undefined,
    copyRequest: undefined,
    message: undefined,
    readError: undefined,
    exitReason: undefined,
    progress: { doneBytes: 0, totalBytes: 0 },
  };
}

export function hasPendingKeyChangeJump({ pendingJump }: Pick<InspectorState, 'pendingJump'>): boolean {
  return pendingJump === 'next change' || pendingJump === 'previous change';
}

/** Whether the list is complete: fetching and indexing have finished, and any filter has finished or was cancelled. */
export function areRowsLoaded({
  progress,
  filter,
  backlog,
}: Pick<InspectorState, 'progress' | 'filter' | 'backlog'>): boolean {
  return (
    progress === undefined && !lacksEntries(backlog) && (filter?.scannedFraction === undefined || filter.isStopped)
  );
}

/** Like `areRowsLoaded`, but earlier entries may still be arriving. */
export function isEndLoaded({ progress, filter, backlog }: InspectorState): boolean {
  return areRowsLoaded({ progress, filter }) && !backlog?.laterCount;
}

type LayoutState = Pick<InspectorState, 'size' | 'pane' | 'stateView' | 'selectedLog'>;

/** The space for text inside each panel. The reducer needs it to scroll, and the reader to load only visible rows. */
export interface InspectorLayout {
  readonly listRows: number;
  readonly listColumns: number;
  /** On a wide screen, this includes the rows of the members and the terms. */
  readonly detailRows: number;
  readonly detailColumns: number;
  /** The panel beside or below the detail. It shows the state. */
  readonly side: TerminalSize;
  /** Whether the detail is to the right of the list, and not below it. */
  readonly isWide: boolean;
  /** The effective pane: `list` if `split` was chosen but does not fit. */
  readonly pane: PaneMode;
}

const SPLIT_ROWS_MIN = 16;
const WIDE_COLUMNS_MIN = 140;

/** The share of the detail beside or below the list, and of the state beside the detail. */
const SIDE_FRACTION = { wide: 0.33, narrow: 0.42 };

/** On a narrower screen, the state replaces the detail. */
const STATE_BESIDE_COLUMNS_MIN = 80;

export function computeInspectorLayout({
  size,
  pane: chosenPane,
  stateView,
  selectedLog,
}: LayoutState): InspectorLayout {
  // The list has a heading and, with several logs, a line at the commit index.
  const extraRows = selectedLog === undefined ? 1 : 2;
  const pane = chosenPane === 'split' && size.rows < SPLIT_ROWS_MIN ? 'list' : chosenPane;
  const { rows, columns } = measurePage(size);
  const isWide = pane === 'split' && size.columns >= WIDE_COLUMNS_MIN;
  if (isWide) {
    const detailColumns = Math.floor(columns * SIDE_FRACTION.wide);
    const side = { rows: Math.floor(rows / 2), columns: detailColumns };
    const listColumns = columns - detailColumns - PANEL_FRAME.columns;
    const detailRows = stateView === undefined ? rows : rows - side.rows - PANEL_FRAME.rows;
    return { pane, isWide, listRows: rows - extraRows, listColumns, detailRows, detailColumns, side };
  }
  const detailRows = { list: 0, split: Math.floor(rows * SIDE_FRACTION.narrow) - PANEL_FRAME.rows, detail: rows }[pane];
  const listRows = { list: rows - extraRows, split: rows - detailRows - PANEL_FRAME.rows - extraRows, detail: 0 }[pane];
  const stateColumns = size.columns < STATE_BESIDE_COLUMNS_MIN ? columns : Math.floor(columns * SIDE_FRACTION.narrow);
  const side = { rows: detailRows, columns: stateColumns };
  const detailColumns = stateView === undefined ? columns : Math.max(0, columns - stateColumns - PANEL_FRAME.columns);
  return { pane, isWide, listRows, listColumns: columns, detailRows, detailColumns, side };
}
