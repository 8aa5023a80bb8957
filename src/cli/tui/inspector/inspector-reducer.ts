// The inspector's pure reducer: computes the next state from a key press or from the result of background work.

import type { RowLookup } from '../../../inspect/browse/log-index.ts';
import { assertNever } from '../../../lib/assert.ts';
import type { Key } from '../screen/keys.ts';
import { getPageTopMax, scrollPage } from '../screen/page-view.ts';
import type { TerminalSize } from '../screen/size.ts';
import {
  handleNavigationKey,
  jumpAndMark,
  jumpTo,
  jumpToEnd,
  jumpToIndex,
  scrollDetail,
  scrollToCursor,
  setCursor,
} from './inspector-moves.ts';
import { getNextPane, scrollHorizontally, toggleStateView } from './inspector-panes.ts';
import { handleKeySequence } from './inspector-prefix.ts';
import { handlePromptKey, searchForPattern } from './inspector-prompt.ts';
import {
  areRowsLoaded,
  computeInspectorLayout,
  hasPendingChangeJump,
  type InspectorEvent,
  type InspectorState,
  type ListFilter,
  type RunningSearch,
  type SearchOutcome,
} from './inspector-state.ts';
import { buildInspectorHelp } from './inspector-view.ts';

/** Returns the inspector's state after an event. */
export function reduceInspector(
  state: InspectorState,
  event: InspectorEvent,
  log: RowLookup,
): InspectorState {
  switch (event.type) {
    case 'key':
      return handleKey({ ...state, message: undefined }, event.key, log);
    case 'resized':
      return handleResize(state, event.size, log);
    case 'indexed':
      return handleRowsAdded({ ...state, progress: event.progress, failure: undefined }, log);
    case 'listed':
      return setCursor({ ...state, search: undefined, top: 0, cursor: -1 }, event.row, log);
    case 'filtered':
      return state.filter?.number === event.number
        ? handleFilterProgress(state, state.filter, event, log)
        : state;
    case 'filter-refused':
      return state.filter?.number === event.number
        ? { ...state, filter: undefined, message: event.reason }
        : state;
    case 'told':
      return { ...state, message: event.message };
    case 'failed':
      return { ...state, failure: event.reason };
    case 'drawn':
      return scrollDetail({ ...state, drawn: event.drawn }, 0);
    case 'change-known':
      return handleChangeFound(state, event.place, log);
    case 'search-at':
      return state.search?.number === event.number
        ? { ...state, search: { ...state.search, atRow: event.row } }
        : state;
    case 'search-ended':
      return handleSearchEnded(state, event, log);
    default:
      return assertNever(event, 'event');
  }
}

function handleResize(state: InspectorState, size: TerminalSize, log: RowLookup): InspectorState {
  const helpTop =
    state.helpTop === undefined
      ? undefined
      : Math.min(state.helpTop, getPageTopMax(buildInspectorHelp(size), size));
  return scrollToCursor({ ...state, size, helpTop }, log);
}

function handleFilterProgress(
  state: InspectorState,
  filter: ListFilter,
  { above, done }: Pick<Extract<InspectorEvent, { readonly type: 'filtered' }>, 'above' | 'done'>,
  log: RowLookup,
): InspectorState {
  // Rows were inserted above: shift the list so that the selected row stays in place on the screen.
  const [cursor, top] = [state.cursor + above, state.top + above];
  return handleRowsAdded({ ...state, cursor, top, filter: { ...filter, done } }, log);
}

/** Completes a deferred jump if its target has been loaded. When following, moves to the last row. */
function handleRowsAdded(state: InspectorState, log: RowLookup): InspectorState {
  const { awaited } = state;
  const arrived = { ...state, awaited: undefined, message: undefined };
  if (awaited === 'end' && areRowsLoaded(state)) return setCursor(arrived, log.rowCount - 1, log);
  if (typeof awaited === 'bigint') {
    const found = log.findRowByIndex(awaited);
    if (found?.isExact === true || areRowsLoaded(state)) return jumpToIndex(arrived, awaited, log);
  }
  return setCursor(state, state.isFollowing ? log.rowCount - 1 : state.cursor, log);
}

function handleChangeFound(
  state: InspectorState,
  indexOrMessage: bigint | string,
  log: RowLookup,
): InspectorState {
  if (!hasPendingChangeJump(state)) return state;
  const arrived = { ...state, awaited: undefined };
  return typeof indexOrMessage === 'string'
    ? { ...arrived, message: indexOrMessage }
    : jumpToIndex(arrived, indexOrMessage, log);
}

function handleSearchEnded(
  state: InspectorState,
  { number, outcome }: { readonly number: number; readonly outcome: SearchOutcome },
  log: RowLookup,
): InspectorState {
  const { search } = state;
  if (search?.number !== number) return state;
  const ended = { ...state, search: undefined };
  switch (outcome.type) {
    case 'found':
      return { ...jumpAndMark(ended, outcome.row, log), message: outcome.note };
    case 'nothing':
      return { ...ended, message: describeNoMatch(search) };
    case 'refused':
      return 'time' in search
        ? { ...ended, message: outcome.reason }
        : { ...ended, pattern: undefined, message: outcome.reason };
    default:
      return assertNever(outcome, 'outcome');
  }
}

/** Describes a failed search. The pattern comes last, because a narrow screen truncates the end. */
function describeNoMatch(search: RunningSearch): string {
  if ('time' in search) return `No entry since ${search.time}.`;
  const { pattern, direction } = search;
  const where = direction === 'forward' ? 'below (N searches up)' : 'above (n searches down)';
  return `No match ${where}: /${pattern}/`;
}

const HALF_PAGE = 0.5;

/** How many pages each key scrolls, as in `less`. */
const PAGES_BY_KEY: ReadonlyMap<string, number> = new Map([
  [' ', 1],
  ['b', -1],
  ['d', HALF_PAGE],
  ['u', -HALF_PAGE],
]);

function handleKey(state: InspectorState, key: Key, log: RowLookup): InspectorState {
  if (key.type === 'interrupt') return { ...state, end: 'interrupted' };
  if (state.prompt !== undefined) return handlePromptKey(state, state.prompt, key, log);
  if (state.helpTop !== undefined) {
    // A key that does not scroll the help closes it.
    const { size } = state;
    return { ...state, helpTop: scrollPage(buildInspectorHelp(size), size, state.helpTop, key) };
  }
  const afterSequence = handleKeySequence(state, key, log);
  return afterSequence ?? handleSingleKey({ ...state, prefix: '' }, key, log);
}

function handleSingleKey(state: InspectorState, key: Key, log: RowLookup): InspectorState {
  const { pane, listRows, detailRows } = computeInspectorLayout(state);
  const scrollPages = (pages: number) => {
    const rows = Math.max(1, Math.floor(((pane === 'detail' ? detailRows : listRows) - 1) * Math.abs(pages)));
    const by = Math.sign(pages) * rows;
    return pane === 'detail' ? scrollDetail(state, by) : jumpTo(state, state.cursor + by, log);
  };
  switch (key.type) {
    case 'text': {
      const pages = PAGES_BY_KEY.get(key.character);
      return pages === undefined ? handleCharacterKey(state, key.character, log) : scrollPages(pages);
    }
    case 'up':
      return jumpTo(state, state.cursor - 1, log);
    case 'down':
      return jumpTo(state, state.cursor + 1, log);
    case 'page-up':
      return scrollPages(key.control === 'U' ? -HALF_PAGE : -1);
    case 'page-down':
      return scrollPages(key.control === 'D' ? HALF_PAGE : 1);
    case 'home':
      return jumpAndMark(state, 0, log);
    case 'end':
      return jumpToEnd(state, log);
    case 'enter':
      return scrollToCursor({ ...state, pane: getNextPane(state), detailTop: 0 }, log);
    case 'escape':
      return {
        ...state,
        search: undefined,
        awaited: undefined,
        filter: state.filter && { ...state.filter, isStopped: state.filter.done !== undefined },
      };
    case 'left':
      return scrollHorizontally(state, -1);
    case 'right':
      return scrollHorizontally(state, 1);
    case 'interrupt':
    case 'backspace':
    case 'delete':
    case 'edit':
    case 'redraw':
    case 'suspend':
      return state;
    default:
      return assertNever(key, 'key');
  }
}

function handleCharacterKey(state: InspectorState, character: string, log: RowLookup): InspectorState {
  switch (character) {
    case 'q':
      return { ...state, end: 'quit' };
    case 'j':
      return jumpTo(state, state.cursor + 1, log);
    case 'k':
      return jumpTo(state, state.cursor - 1, log);
    case '<':
    case 'g':
      return jumpAndMark(state, 0, log);
    case '>':
    case 'G':
      return jumpToEnd(state, log);
    case 'J':
      return scrollDetail(state, 1);
    case 'K':
      return scrollDetail(state, -1);
    case ':':
      return { ...state, prompt: { type: 'index', text: '' } };
    case '@':
      return { ...state, prompt: { type: 'offset', text: '' } };
    case '/':
      return { ...state, prompt: { type: 'search', text: '' } };
    case '&':
      return { ...state, prompt: { type: 'filter', text: '' } };
    case 'n':
      return searchForPattern(state, 'forward');
    case 'N':
      return searchForPattern(state, 'backward');
    case ']':
    case 'c':
      return { ...state, awaited: 'next change' };
    case '[':
    case 'C':
      return { ...state, awaited: 'previous change' };
    case 'o':
      return { ...state, keyNumber: state.keyNumber + 1 };
    case 'x':
      return { ...state, form: state.drawn.form === 'hex' ? 'text' : 'hex', detailTop: 0 };
    case 'y':
      return { ...state, copyCount: state.copyCount + 1 };
    case 's':
      return toggleStateView(state, log);
    case 'h':
    case '?':
      return { ...state, helpTop: 0 };
    default:
      return handleNavigationKey(state, character, log);
  }
}
