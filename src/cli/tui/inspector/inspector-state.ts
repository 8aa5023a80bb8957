import type { IndexProgress } from '../../../inspect/browse/log-indexer.ts';
import type { SearchRequest } from '../../../inspect/browse/search.ts';
import { assertNever } from '../../../lib/assert.ts';
import type { Key } from '../screen/keys.ts';
import { SIZE_MIN, type Size } from '../screen/size.ts';

/** The visible panes: the list and the detail, or one of them. */
export type Pane = 'split' | 'detail' | 'list';

/** Text that the user is typing in the last line. */
export interface Prompt {
  readonly type: 'index' | 'offset' | 'search' | 'filter';
  readonly text: string;
  /** Where the next character goes; at the end if undefined. */
  readonly at?: number | undefined;
  /** How far the user has gone back in what was typed before, and the text from which that began. */
  readonly back?: { readonly steps: number; readonly text: string } | undefined;
}

/** A running search. The number distinguishes its result from that of an earlier search. */
export type RunningSearch = (SearchRequest | TimeSearch) & {
  readonly number: number;
  /** The row that the search has reached. */
  readonly atRow: number;
};

/** Looks for the first entry since a time, as the user has typed it. */
export interface TimeSearch {
  readonly time: string;
  readonly fromRow: number;
}

/** Only matching rows are listed. */
export interface Filter {
  readonly pattern: string;
  readonly number: number;
  /** The part of the log that was looked at, from 0 to 1; undefined if that is all of it. */
  readonly done: number | undefined;
  /** The user does not want to wait for the rest. */
  readonly isStopped: boolean;
}

/** What keys need to know of the content of a screen. */
export interface Drawn {
  /** The number of lines of the detail, or of the key-value state if it has more. */
  readonly detailLines: number;
  readonly form: Form;
  /** The width of the longest command in the list, as far as it was read. */
  readonly commandColumns: number;
  /** An entry with a time was listed by now, so there is a column for it. */
  readonly hasTimes: boolean;
}

export type Form = 'hex' | 'text';

export type AwaitedChange = 'next change' | 'previous change';

/** Everything that the screen depends on, except the log. */
export interface InspectorState {
  readonly size: Size;
  /** The selected row and the first visible one, counted from 0. */
  readonly cursor: number;
  readonly top: number;
  readonly pane: Pane;
  /** How the detail shows the command. Undefined until the user decides: then JSON is text. */
  readonly form: Form | undefined;
  /** The first visible line of the detail. */
  readonly detailTop: number;
  /** What the last frame had. */
  readonly drawn: Drawn;
  /** The first visible column of the commands in the list. */
  readonly listLeft: number;
  /** Set if the key-value state is shown. `paneBefore` is the pane to return to, if the state needed another one. */
  readonly stateView: { readonly paneBefore: Pane | undefined } | undefined;
  readonly isFollowing: boolean;
  readonly areSecretsMasked: boolean;
  /** The first visible line of the help; undefined if the help is closed. */
  readonly helpTop: number | undefined;
  readonly prompt: Prompt | undefined;
  /** What was typed before, the last one first. */
  readonly typed: readonly Pick<Prompt, 'type' | 'text'>[];
  /** The last search pattern. */
  readonly pattern: string | undefined;
  readonly search: RunningSearch | undefined;
  readonly filter: Filter | undefined;
  /** Of searches and filters. */
  readonly searchCount: number;
  /** Places in the whole log, whatever rows are listed, by the letters of their marks. */
  readonly marks: ReadonlyMap<string, number>;
  /** What was typed of a key of several characters, such as `10` of `10G`. */
  readonly prefix: string;
  /** The place before the last jump. */
  readonly before: number | undefined;
  /** Which key of the selected entry is explained, from 0 on. It can be higher than their number. */
  readonly keyNumber: number;
  /**
   * Go to this index, or to the end, as soon as it is indexed; or to another change of the key, as soon as the log has been
   * read for it.
   */
  readonly awaited: bigint | 'end' | AwaitedChange | undefined;
  /** How often the user has asked for a copy. */
  readonly copyCount: number;
  /** Shown in the last line until the next key. */
  readonly message: string | undefined;
  readonly failure: string | undefined;
  /** Undefined when the whole log is indexed. */
  readonly progress: IndexProgress | undefined;
  /** Set when the user quits, with q or Ctrl-C. */
  readonly end: 'quit' | 'interrupted' | undefined;
}

export type InspectorEvent =
  | { readonly type: 'key'; readonly key: Key }
  | { readonly type: 'resized'; readonly size: Size }
  | { readonly type: 'indexed'; readonly progress: IndexProgress | undefined }
  | { readonly type: 'told'; readonly message: string }
  | { readonly type: 'failed'; readonly reason: string }
  | { readonly type: 'drawn'; readonly drawn: Drawn }
  /** The change that the user waits for is at an index, or there is none for a reason. */
  | { readonly type: 'change-known'; readonly place: bigint | string }
  /** Other rows are listed: all, or those of a filter. `row` is to be selected. */
  | { readonly type: 'listed'; readonly row: number }
  /** The filter has found rows, some of them above the others. */
  | {
      readonly type: 'filtered';
      readonly number: number;
      readonly above: number;
      readonly done: number | undefined;
    }
  | { readonly type: 'filter-refused'; readonly number: number; readonly reason: string }
  | { readonly type: 'search-at'; readonly number: number; readonly row: number }
  | { readonly type: 'search-ended'; readonly number: number; readonly outcome: SearchOutcome };

export type SearchOutcome =
  | { readonly type: 'found'; readonly row: number; readonly note?: string | undefined }
  | { readonly type: 'nothing' }
  | { readonly type: 'refused'; readonly reason: string };

export function initialState(size: Size): InspectorState {
  return {
    size,
    cursor: 0,
    top: 0,
    pane: 'split',
    form: undefined,
    detailTop: 0,
    drawn: { detailLines: 0, form: 'hex', commandColumns: 0, hasTimes: false },
    listLeft: 0,
    stateView: undefined,
    isFollowing: false,
    areSecretsMasked: true,
    helpTop: undefined,
    prompt: undefined,
    typed: [],
    pattern: undefined,
    search: undefined,
    filter: undefined,
    searchCount: 0,
    marks: new Map(),
    prefix: '',
    before: undefined,
    keyNumber: 0,
    awaited: undefined,
    copyCount: 0,
    message: undefined,
    failure: undefined,
    end: undefined,
    progress: { doneBytes: 0, totalBytes: 0 },
  };
}

export function isAwaitingChange({ awaited }: Pick<InspectorState, 'awaited'>): boolean {
  return awaited === 'next change' || awaited === 'previous change';
}

/** Whether all rows are known that are to be listed. */
export function areRowsKnown({ progress, filter }: Pick<InspectorState, 'progress' | 'filter'>): boolean {
  return progress === undefined && (filter?.done === undefined || filter.isStopped);
}

type LayoutState = Pick<InspectorState, 'size' | 'pane' | 'stateView'>;

/** The sizes of the parts of the screen. */
export interface Layout {
  /** The screen is too small. */
  readonly isTiny: boolean;
  readonly listRows: number;
  readonly detailRows: number;
  readonly detailColumns: number;
  /** The width of the key-value state. It is beside the detail, or replaces it if there is no room for both. */
  readonly stateColumns: number;
  /** If there is no room for `split`, this is `list`. */
  readonly pane: Pane;
}

/** Title, heading, status, and an empty last line: a full screen flickers. */
const FIXED_ROWS = 4;

/** The minimum height for list and detail together. */
const SPLIT_ROWS_MIN = 12;

/** The minimum width for detail and state side by side. */
const BESIDE_COLUMNS_MIN = 80;

/** The width of the state beside the detail. At the minimum, the detail still has room for eight bytes per line. */
const STATE_SHARE = 0.42;

export function layoutOf({ size, pane, stateView }: LayoutState): Layout {
  const isTiny = size.columns < SIZE_MIN.columns || size.rows < SIZE_MIN.rows;
  const body = Math.max(1, size.rows - FIXED_ROWS);
  const shown = pane === 'split' && body < SPLIT_ROWS_MIN ? 'list' : pane;
  const columns = columnsOf(size.columns, stateView !== undefined);
  switch (shown) {
    case 'list':
      return { isTiny, pane: shown, listRows: body, detailRows: 0, ...columns };
    case 'detail':
      return { isTiny, pane: shown, listRows: 0, detailRows: body - 1, ...columns };
    case 'split': {
      // One line between them is the heading of the detail.
      const detailRows = Math.floor((body - 1) / 2);
      return { isTiny, pane: shown, listRows: body - 1 - detailRows, detailRows, ...columns };
    }
    default:
      return assertNever(shown, 'pane');
  }
}

function columnsOf(columns: number, hasState: boolean): Pick<Layout, 'detailColumns' | 'stateColumns'> {
  if (!hasState) return { detailColumns: columns, stateColumns: 0 };
  if (columns < BESIDE_COLUMNS_MIN) return { detailColumns: 0, stateColumns: columns };
  const stateColumns = Math.floor(columns * STATE_SHARE);
  // One column is a line between them.
  return { detailColumns: columns - stateColumns - 1, stateColumns };
}
