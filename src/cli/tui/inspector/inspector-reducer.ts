import type { RowLookup } from '../../../inspect/browse/log-index.ts';
import { assertNever } from '../../../lib/assert.ts';
import type { Key } from '../screen/keys.ts';
import { pageTopAfter, pageTopMax } from '../screen/page-view.ts';
import type { Size } from '../screen/size.ts';
import { detailMoved, jumped, leaped, moved, navigate, scrolled, toEnd, toIndex } from './inspector-moves.ts';
import { paneAfter, sideways, stateToggled } from './inspector-panes.ts';
import { prefixed } from './inspector-prefix.ts';
import { searched, typed } from './inspector-prompt.ts';
import {
  areRowsKnown,
  type Filter,
  type InspectorEvent,
  type InspectorState,
  isAwaitingChange,
  layoutOf,
  type RunningSearch,
  type SearchOutcome,
} from './inspector-state.ts';
import { inspectorHelp } from './inspector-view.ts';

/** The state after an event. */
export function reduce(state: InspectorState, event: InspectorEvent, log: RowLookup): InspectorState {
  switch (event.type) {
    case 'key':
      return pressed({ ...state, message: undefined }, event.key, log);
    case 'resized':
      return resized(state, event.size, log);
    case 'indexed':
      return rowsAdded({ ...state, progress: event.progress, failure: undefined }, log);
    case 'listed':
      return moved({ ...state, search: undefined, top: 0, cursor: -1 }, event.row, log);
    case 'filtered':
      return state.filter?.number === event.number ? filtered(state, state.filter, event, log) : state;
    case 'filter-refused':
      return state.filter?.number === event.number
        ? { ...state, filter: undefined, message: event.reason }
        : state;
    case 'told':
      return { ...state, message: event.message };
    case 'failed':
      return { ...state, failure: event.reason };
    case 'drawn':
      return detailMoved({ ...state, drawn: event.drawn }, 0);
    case 'change-known':
      return changeKnown(state, event.place, log);
    case 'search-at':
      return state.search?.number === event.number
        ? { ...state, search: { ...state.search, atRow: event.row } }
        : state;
    case 'search-ended':
      return searchEnded(state, event, log);
    default:
      return assertNever(event, 'event');
  }
}

function resized(state: InspectorState, size: Size, log: RowLookup): InspectorState {
  const helpTop =
    state.helpTop === undefined ? undefined : Math.min(state.helpTop, pageTopMax(inspectorHelp(size), size));
  return scrolled({ ...state, size, helpTop }, log);
}

function filtered(
  state: InspectorState,
  filter: Filter,
  { above, done }: Pick<Extract<InspectorEvent, { readonly type: 'filtered' }>, 'above' | 'done'>,
  log: RowLookup,
): InspectorState {
  // The selected row stays where it is on the screen.
  const [cursor, top] = [state.cursor + above, state.top + above];
  return rowsAdded({ ...state, cursor, top, filter: { ...filter, done } }, log);
}

/** Goes where the user waits to go, if the log has that by now. */
function rowsAdded(state: InspectorState, log: RowLookup): InspectorState {
  const { awaited } = state;
  const arrived = { ...state, awaited: undefined, message: undefined };
  if (awaited === 'end' && areRowsKnown(state)) return moved(arrived, log.rowCount - 1, log);
  if (typeof awaited === 'bigint') {
    const found = log.findRowByIndex(awaited);
    if (found?.isExact === true || areRowsKnown(state)) return toIndex(arrived, awaited, log);
  }
  return moved(state, state.isFollowing ? log.rowCount - 1 : state.cursor, log);
}

function changeKnown(state: InspectorState, place: bigint | string, log: RowLookup): InspectorState {
  if (!isAwaitingChange(state)) return state;
  const arrived = { ...state, awaited: undefined };
  return typeof place === 'string' ? { ...arrived, message: place } : toIndex(arrived, place, log);
}

function searchEnded(
  state: InspectorState,
  { number, outcome }: { readonly number: number; readonly outcome: SearchOutcome },
  log: RowLookup,
): InspectorState {
  const { search } = state;
  if (search?.number !== number) return state;
  const ended = { ...state, search: undefined };
  switch (outcome.type) {
    case 'found':
      return { ...jumped(ended, outcome.row, log), message: outcome.note };
    case 'nothing':
      return { ...ended, message: noMatchWords(search) };
    case 'refused':
      return 'time' in search
        ? { ...ended, message: outcome.reason }
        : { ...ended, pattern: undefined, message: outcome.reason };
    default:
      return assertNever(outcome, 'outcome');
  }
}

/** The pattern comes last, because a narrow screen cuts the end. */
function noMatchWords(search: RunningSearch): string {
  if ('time' in search) return `No entry since ${search.time}.`;
  const { pattern, direction } = search;
  const where = direction === 'forward' ? 'below (N searches up)' : 'above (n searches down)';
  return `No match ${where}: /${pattern}/`;
}

const HALF = 0.5;

/** Letters that move by pages, as in less. */
const PAGES: ReadonlyMap<string, number> = new Map([
  [' ', 1],
  ['b', -1],
  ['d', HALF],
  ['u', -HALF],
]);

function pressed(state: InspectorState, key: Key, log: RowLookup): InspectorState {
  if (key.type === 'interrupt') return { ...state, end: 'interrupted' };
  if (state.prompt !== undefined) return typed(state, state.prompt, key, log);
  if (state.helpTop !== undefined) {
    // A key that does not scroll the help closes it.
    const { size } = state;
    return { ...state, helpTop: pageTopAfter(inspectorHelp(size), size, state.helpTop, key) };
  }
  const several = prefixed(state, key, log);
  return several ?? pressedAlone({ ...state, prefix: '' }, key, log);
}

function pressedAlone(state: InspectorState, key: Key, log: RowLookup): InspectorState {
  const { pane, listRows, detailRows } = layoutOf(state);
  const pageBy = (pages: number) => {
    const rows = Math.max(1, Math.floor(((pane === 'detail' ? detailRows : listRows) - 1) * Math.abs(pages)));
    const by = Math.sign(pages) * rows;
    return pane === 'detail' ? detailMoved(state, by) : leaped(state, state.cursor + by, log);
  };
  switch (key.type) {
    case 'text': {
      const pages = PAGES.get(key.character);
      return pages === undefined ? command(state, key.character, log) : pageBy(pages);
    }
    case 'up':
      return leaped(state, state.cursor - 1, log);
    case 'down':
      return leaped(state, state.cursor + 1, log);
    case 'page-up':
      return pageBy(key.control === 'U' ? -HALF : -1);
    case 'page-down':
      return pageBy(key.control === 'D' ? HALF : 1);
    case 'home':
      return jumped(state, 0, log);
    case 'end':
      return toEnd(state, log);
    case 'enter':
      return scrolled({ ...state, pane: paneAfter(state), detailTop: 0 }, log);
    case 'escape':
      return {
        ...state,
        search: undefined,
        awaited: undefined,
        filter: state.filter && { ...state.filter, isStopped: state.filter.done !== undefined },
      };
    case 'left':
      return sideways(state, -1);
    case 'right':
      return sideways(state, 1);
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

function command(state: InspectorState, character: string, log: RowLookup): InspectorState {
  switch (character) {
    case 'q':
      return { ...state, end: 'quit' };
    case 'j':
      return leaped(state, state.cursor + 1, log);
    case 'k':
      return leaped(state, state.cursor - 1, log);
    case '<':
    case 'g':
      return jumped(state, 0, log);
    case '>':
    case 'G':
      return toEnd(state, log);
    case 'J':
      return detailMoved(state, 1);
    case 'K':
      return detailMoved(state, -1);
    case ':':
      return { ...state, prompt: { type: 'index', text: '' } };
    case '@':
      return { ...state, prompt: { type: 'offset', text: '' } };
    case '/':
      return { ...state, prompt: { type: 'search', text: '' } };
    case '&':
      return { ...state, prompt: { type: 'filter', text: '' } };
    case 'n':
      return searched(state, 'forward');
    case 'N':
      return searched(state, 'backward');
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
      return stateToggled(state, log);
    case 'h':
    case '?':
      return { ...state, helpTop: 0 };
    default:
      return navigate(state, character, log);
  }
}
