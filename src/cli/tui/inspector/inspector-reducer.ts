// The inspector's pure reducer: computes the next state from a key press or from the result of background work. A row
// is one line of the list: an entry or a damaged region. `cursor` is the number of the selected row.

import { applyIgnoreCase } from '../../../inspect/log/entry/search-pattern.ts';
import type { RowNavigation } from '../../../inspect/log/index/row-index.ts';
import { isCondition } from '../../../inspect/tools/browse/condition.ts';
import type { SearchRequest } from '../../../inspect/tools/browse/search.ts';
import { assertNever } from '../../../lib/assert.ts';
import { isTimeOfDay } from '../../flags/time-flag.ts';
import { getKeyName, type Key } from '../screen/keys.ts';
import type { TerminalSize } from '../screen/line.ts';
import { getPageScrollMax, scrollPage } from '../screen/page-view.ts';
import { createBookmark } from './bookmark.ts';
import {
  areRowsLoaded,
  computeInspectorLayout,
  hasPendingKeyChangeJump,
  type InspectorEvent,
  type InspectorState,
  isEndLoaded,
  type ListFilter,
  type PaneMode,
  type Prompt,
  type SearchOutcome,
  type TimeSearch,
} from './inspector-state.ts';
import { buildInspectorHelp } from './inspector-view.tsx';
import {
  jumpIfFound,
  jumpRememberingOrigin,
  jumpToEnd,
  jumpToIndex,
  jumpToTarget,
  locateBookmark,
  moveCursor,
  restoreCursor,
  scrollDetail,
  scrollToCursor,
  setCursor,
} from './navigation.ts';
import { addToPromptHistory, editPrompt } from './prompt-line.ts';

const DIGIT = /^\d$/;
const LETTER = /^\p{L}$/u;
const INDEX_DIGITS_MAX = 19;

const UINT64_MAX = 2n ** 64n - 1n;

const INTEGER_PATTERN = /^\s*(\d+|0x[0-9a-fA-F]+)\s*$/;

export function reduceInspector(state: InspectorState, event: InspectorEvent, log: RowNavigation): InspectorState {
  switch (event.type) {
    case 'key':
      return handleKey({ ...state, message: undefined, isSeekingDamage: false }, event.key, log);
    case 'resized':
      return handleResize(state, event.size, log);
    case 'indexed': {
      const heldCursor = state.heldCursor && { ...state.heldCursor, isIndexed: event.progress === undefined };
      return seekDamage(
        handleRowsAdded({ ...state, heldCursor, progress: event.progress, readError: undefined }, log),
        log,
      );
    }
    // A filter or a search may have passed over rows that match by name, so it starts again.
    case 'names-loaded':
      if (state.filter?.isStopped === false) return setFilter(state, state.filter.pattern);
      return state.search === undefined ? state : startSearch(state, state.search);
    // A filter was set or removed. The cursor -1 makes `setCursor` treat any row as a new selection.
    case 'filter-changed':
      return setCursor({ ...state, search: undefined, listTop: 0, cursor: -1 }, event.row, log);
    case 'filter-progress':
      return state.filter?.id === event.id ? handleFilterProgress(state, state.filter, event, log) : state;
    case 'filter-refused':
      return state.filter?.id === event.id ? { ...state, filter: undefined, message: event.reason } : state;
    case 'message-shown':
      return { ...state, message: event.message };
    case 'message-expired':
      return { ...state, message: undefined };
    case 'read-failed':
      return { ...state, readError: event.reason };
    case 'drawn':
      // Scrolling by 0 clamps the position to the new length of the detail pane.
      return scrollDetail({ ...state, screenMetrics: event.screenMetrics }, 0);
    case 'jump-target-found':
      return completeKeyChangeJump(state, event.indexOrMessage, log);
    case 'search-progress':
      return state.search?.id === event.id ? { ...state, search: { ...state.search, reachedRow: event.row } } : state;
    case 'search-ended':
      return handleSearchEnded(state, event, log);
    default:
      return assertNever(event, 'event');
  }
}

function handleResize(state: InspectorState, size: TerminalSize, log: RowNavigation): InspectorState {
  const helpTop =
    state.helpTop === undefined
      ? undefined
      : Math.min(state.helpTop, getPageScrollMax(buildInspectorHelp({ ...state, size }), size));
  return scrollToCursor({ ...state, size, helpTop }, log);
}

function handleFilterProgress(
  state: InspectorState,
  filter: ListFilter,
  { insertedAboveCount, scannedFraction }: Extract<InspectorEvent, { readonly type: 'filter-progress' }>,
  log: RowNavigation,
): InspectorState {
  // Rows were inserted above: shift the list so that the selected row stays in place on the screen.
  const [cursor, listTop] = [state.cursor + insertedAboveCount, state.listTop + insertedAboveCount];
  return handleRowsAdded({ ...state, cursor, listTop, filter: { ...filter, scannedFraction } }, log);
}

/** Completes a pending jump if its target has loaded. When following the log (`tail -f`), moves to the last row. */
function handleRowsAdded(before: InspectorState, log: RowNavigation): InspectorState {
  const state = restoreCursor(before, log);
  const { pendingJump } = state;
  const afterJump = { ...state, pendingJump: undefined, message: undefined };
  if (pendingJump === 'start') return setCursor(state.backlog?.earlierCount ? state : afterJump, 0, log);
  if (pendingJump === 'end' && isEndLoaded(state)) return setCursor(afterJump, log.rowCount - 1, log);
  if (typeof pendingJump === 'object') return jumpToTarget(state, pendingJump, log);
  if (typeof pendingJump === 'bigint') {
    const match = log.findRowByIndex(pendingJump);
    if (match?.isExact === true || areRowsLoaded(state)) return jumpToIndex(afterJump, pendingJump, log);
  }
  return setCursor(state, state.isFollowing ? log.rowCount - 1 : state.cursor, log);
}

/** Opens a damaged log at its damage. A torn tail does not count, because a node starts despite it. */
function seekDamage(state: InspectorState, log: RowNavigation): InspectorState {
  if (!state.isSeekingDamage) return state;
  for (let row = log.findNextDamage(-1); row !== undefined; row = log.findNextDamage(row)) {
    const damage = log.getRow(row);
    if (damage.type === 'damage' && damage.fatal)
      return jumpRememberingOrigin({ ...state, isSeekingDamage: false }, row, log);
  }
  return { ...state, isSeekingDamage: !areRowsLoaded(state) };
}

/** Jumps to the entry that changed the selected key, or shows why there is none. Ignored if the jump was cancelled. */
function completeKeyChangeJump(
  state: InspectorState,
  indexOrMessage: bigint | string,
  log: RowNavigation,
): InspectorState {
  if (!hasPendingKeyChangeJump(state)) return state;
  const afterJump = { ...state, pendingJump: undefined };
  return typeof indexOrMessage === 'string'
    ? { ...afterJump, message: indexOrMessage }
    : jumpToIndex(afterJump, indexOrMessage, log);
}

function handleSearchEnded(
  state: InspectorState,
  { id, outcome }: { readonly id: number; readonly outcome: SearchOutcome },
  log: RowNavigation,
): InspectorState {
  const { search } = state;
  if (search?.id !== id) return state;
  const withoutSearch = { ...state, search: undefined };
  if (outcome.type === 'refused')
    // An invalid pattern is forgotten, so that `n` does not repeat it.
    return { ...withoutSearch, pattern: 'time' in search ? state.pattern : undefined, message: outcome.reason };
  const match = outcome.type === 'found' ? outcome : undefined;
  const ended = match ? jumpRememberingOrigin(withoutSearch, match.row, log) : withoutSearch;
  if ('time' in search) return { ...ended, message: describeTimeResult(search, match) };
  const isForward = search.direction === 'forward';
  if (match && (isForward ? match.row > search.fromRow : match.row < search.fromRow))
    return { ...ended, message: undefined };
  // The search has passed an end of the list, at which rows may have arrived since.
  if (search.isPartial && areRowsLoaded(state)) return startSearch(state, search);
  // The pattern comes last, because a narrow screen truncates the end.
  const result = match ? `Search wrapped to the ${isForward ? 'top' : 'bottom'}.` : `No match: /${search.pattern}/`;
  return { ...ended, message: areRowsLoaded(state) ? result : `Still loading. ${result}` };
}

function describeTimeResult({ time }: TimeSearch, match: { readonly note?: string | undefined } | undefined) {
  if (match && !match.note) return undefined;
  if (!isTimeOfDay(time)) return match?.note ?? `No entry was written at or after ${time}.`;
  // A bare time means today, which is easy to overlook after midnight or in an old log.
  const result = match ? 'Earliest possible match for' : 'No entry since';
  return `${result} ${time} today. Try :yesterday ${time}, or a date.`;
}

const HALF_PAGE = 0.5;

function handleKey(state: InspectorState, key: Key, log: RowNavigation): InspectorState {
  if (key.type === 'interrupt') return { ...state, exitReason: 'interrupted' };
  if (state.prompt !== undefined) return handlePromptKey(state, state.prompt, key, log);
  if (key.type === 'paste') return state;
  if (state.helpTop !== undefined) {
    // The help is open, and `helpTop` is its first visible line. Any key that does not scroll closes the help.
    const { size } = state;
    return { ...state, helpTop: scrollPage(buildInspectorHelp(state), size, state.helpTop, key) };
  }
  const withoutPendingKeys = { ...state, pendingKeys: '' };
  return (
    handleKeySequence(state, key, log) ??
    handleMovementKey(withoutPendingKeys, key, log) ??
    handleCommandKey(withoutPendingKeys, key, log)
  );
}

/** Handles the keys that move the cursor or scroll, mostly those of `less`. Returns undefined for any other key. */
function handleMovementKey(state: InspectorState, key: Key, log: RowNavigation): InspectorState | undefined {
  const { cursor } = state;
  const ctrlLetter = 'ctrlLetter' in key ? key.ctrlLetter : undefined;
  const { pane, listRows, detailRows } = computeInspectorLayout(state);
  const scrollPages = (pages: number) => {
    const rows = Math.max(1, Math.floor(((pane === 'detail' ? detailRows : listRows) - 1) * Math.abs(pages)));
    const rowDelta = Math.sign(pages) * rows;
    return pane === 'detail' ? scrollDetail(state, rowDelta) : moveCursor(state, cursor + rowDelta, log);
  };
  const yetSuffix = areRowsLoaded(state) ? '' : ' yet';
  switch (getKeyName(key)) {
    case 'j':
    case 'down':
      return moveCursor(state, cursor + 1, log);
    case 'k':
    case 'up':
      return moveCursor(state, cursor - 1, log);
    case 'b':
    case 'page-up':
      return scrollPages(ctrlLetter === 'U' ? -HALF_PAGE : -1);
    case ' ':
    case 'page-down':
      return scrollPages(ctrlLetter === 'D' ? HALF_PAGE : 1);
    case 'u':
      return scrollPages(-HALF_PAGE);
    case 'd':
      return scrollPages(HALF_PAGE);
    case '<':
    case 'g':
    case 'home':
      return {
        ...jumpRememberingOrigin(state, 0, log),
        pendingJump: state.backlog?.earlierCount ? 'start' : undefined,
      };
    case '>':
    case 'G':
    case 'end':
      return jumpToEnd(state, log);
    case 'left':
      return scrollHorizontally(state, -1);
    case 'right':
      return scrollHorizontally(state, 1);
    case 'J':
      return scrollDetail(state, 1);
    case 'K':
      return scrollDetail(state, -1);
    case 'e':
      return jumpIfFound(state, log.findNextDamage(cursor), `No damage after this row${yetSuffix}.`, log);
    case 'E':
      return jumpIfFound(state, log.findPreviousDamage(cursor), 'No damage before this row.', log);
    case 't':
      return jumpIfFound(state, log.findNextTermChange(cursor), `No new term after this row${yetSuffix}.`, log);
    case 'T':
      return jumpIfFound(state, log.findPreviousTermChange(cursor), 'No new term before this row.', log);
    default:
      return undefined;
  }
}

function handleCommandKey(state: InspectorState, key: Key, log: RowNavigation): InspectorState {
  switch (getKeyName(key)) {
    case 'q':
      return { ...state, exitReason: 'quit' };
    case 'enter':
      return scrollToCursor({ ...state, pane: getNextPane(state), detailTop: 0 }, log);
    case 'escape':
      return handleEscape(state, log);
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
    // Requests a jump to the next or previous entry that changes the selected key of the key-value store.
    case ']':
    case 'c':
      return { ...state, pendingJump: 'next change' };
    case '[':
    case 'C':
      return { ...state, pendingJump: 'previous change' };
    // If the entry writes several keys of the key-value store, selects the next one.
    case 'o':
      return { ...state, storeKeyPosition: state.storeKeyPosition + 1 };
    case 'x':
      if (state.cursor < log.rowCount && log.getRow(state.cursor).type === 'damage')
        return { ...state, message: 'Damage is always shown in hex.' };
      return { ...state, chosenFormat: state.screenMetrics.detailFormat === 'hex' ? 'text' : 'hex', detailTop: 0 };
    case 'y':
      return { ...state, copyRequest: { what: 'value' } };
    case 'Y':
      return { ...state, copyRequest: { what: 'undelete command' } };
    case 'L':
      if (state.screenMetrics.unusedKeys.includes('L'))
        return { ...state, message: 'L hides the leases of Kubernetes.' };
      return setFilter(state, state.filter?.pattern ?? '', !state.filter?.hidesLeases);
    case 's':
      return toggleKvView(state, log);
    case 'h':
    case '?':
      return { ...state, helpTop: 0 };
    case 'F':
    case 'f':
      return state.isFollowing
        ? { ...state, isFollowing: false }
        : { ...jumpRememberingOrigin(state, log.rowCount - 1, log), isFollowing: true };
    default:
      if (key.type !== 'text') return state;
      return { ...state, message: `Unknown key ${JSON.stringify(key.character)}. Press ? for help.` };
  }
}

/** Stops a search, a jump or the filter's scan. If none is running, returns to the list, and then clears the filter. */
function handleEscape(state: InspectorState, log: RowNavigation): InspectorState {
  const { search, pendingJump, filter, pane } = state;
  const isScanning = filter?.scannedFraction !== undefined && !filter.isStopped;
  if (search === undefined && pendingJump === undefined && !isScanning) {
    if (pane === 'detail') return scrollToCursor({ ...state, pane: 'split', detailTop: 0 }, log);
    if (filter?.pattern) return setFilter(state, '');
    // In a table, Esc first ends the search.
    return state.quitsOnEscape && (state.selectedLog === undefined || state.pattern === undefined)
      ? { ...state, exitReason: 'quit' }
      : state;
  }
  const stoppedFilter = isScanning ? { ...filter, isStopped: true } : filter;
  return { ...state, search: undefined, pendingJump: undefined, filter: stoppedFilter };
}

/** Shows or hides the key-value view. If showing the view opened the lower pane, hiding the view closes that pane. */
function toggleKvView(state: InspectorState, log: RowNavigation): InspectorState {
  const { pane, stateView } = state;
  const isLowerPaneVisible = computeInspectorLayout(state).detailRows > 0;
  if (stateView !== undefined && isLowerPaneVisible) {
    const withoutKvState = { ...state, stateView: undefined, pane: stateView.paneBefore ?? pane };
    return scrollToCursor({ ...withoutKvState, detailTop: 0 }, log);
  }
  const withKvState = { ...state, stateView: { paneBefore: isLowerPaneVisible ? undefined : pane } };
  return scrollToCursor(
    { ...withKvState, pane: isLowerPaneVisible ? pane : choosePaneWithDetail(state), detailTop: 0 },
    log,
  );
}

/** Returns the layout that Enter cycles to: split (if it fits), detail, list. */
function getNextPane(state: InspectorState): PaneMode {
  const { pane } = computeInspectorLayout(state);
  if (pane === 'list') return choosePaneWithDetail(state);
  return pane === 'split' ? 'detail' : 'list';
}

function choosePaneWithDetail(state: InspectorState): PaneMode {
  return computeInspectorLayout({ ...state, pane: 'split' }).pane === 'split' ? 'split' : 'detail';
}

/** Scrolls the command column by half a screen, as `less` does, but not past the end of the longest command. */
function scrollHorizontally(state: InspectorState, direction: 1 | -1): InspectorState {
  const scrollColumns = Math.max(
    0,
    state.commandScrollColumns + direction * Math.floor(computeInspectorLayout(state).listColumns / 2),
  );
  return scrollColumns > 0 && scrollColumns >= state.screenMetrics.commandWidthMax && direction > 0
    ? state
    : { ...state, commandScrollColumns: scrollColumns };
}

/** Handles the key sequences of `less`: `1000G`, `50%`, `ma`, `'a`, `''`. Returns undefined for any other key. */
function handleKeySequence(state: InspectorState, key: Key, log: RowNavigation): InspectorState | undefined {
  if (key.type !== 'text') return undefined;
  const { character } = key;
  // After `m`, only a letter names a mark. Any other key keeps its usual meaning.
  const pendingKeys = state.pendingKeys === 'm' && !LETTER.test(character) ? '' : state.pendingKeys;
  const withoutPendingKeys = { ...state, pendingKeys: '' };
  if (pendingKeys === 'm') return setMark(withoutPendingKeys, character, log);
  if (pendingKeys === "'") return jumpToMark(withoutPendingKeys, character === "'" ? '' : character, log);
  if (DIGIT.test(character)) {
    const digits = `${pendingKeys}${character}`.slice(0, INDEX_DIGITS_MAX);
    return {
      ...state,
      pendingKeys: digits,
      message: `${digits}: G goes to this ${state.indexName}, % to this percentage`,
    };
  }
  if (pendingKeys === '') {
    if (character === 'm') return { ...setMark(withoutPendingKeys, '', log), pendingKeys: 'm' };
    return character === "'"
      ? { ...withoutPendingKeys, pendingKeys: "'", message: "Go back to which mark? ' or a letter" }
      : undefined;
  }
  // From here on, `pendingKeys` holds digits.
  if (character === 'G' || character === 'g') return jumpToIndex(withoutPendingKeys, BigInt(pendingKeys), log);
  if (character !== '%') return undefined;
  const percent = Math.min(100, Number(pendingKeys));
  return jumpRememberingOrigin(withoutPendingKeys, Math.floor((log.rowCount * percent) / 100), log);
}

/** Marks the selected row. `m` sets the unnamed mark (`name` is empty), and a letter after `m` names that mark. */
function setMark(state: InspectorState, name: string, log: RowNavigation): InspectorState {
  const marks = new Map(state.marks).set(name, createBookmark(state.cursor, log));
  if (name === '') return { ...state, marks, message: "Row marked. '' returns to it. Type a letter to name the mark." };
  marks.delete('');
  return { ...state, marks, message: `Row marked. '${name} returns to it.` };
}

function jumpToMark(state: InspectorState, name: string, log: RowNavigation): InspectorState {
  const bookmark = state.marks.get(name) ?? (name === '' ? state.rowBeforeJump : undefined);
  if (bookmark === undefined) return { ...state, message: `No row is marked. Press m${name} to mark one.` };
  const { row, message } = locateBookmark(state, bookmark, log);
  if (message !== undefined && !areRowsLoaded(state)) return jumpToIndex(state, bookmark.index, log);
  return { ...jumpRememberingOrigin(state, row, log), message };
}

function handlePromptKey(state: InspectorState, prompt: Prompt, key: Key, log: RowNavigation): InspectorState {
  const withoutPrompt = { ...state, prompt: undefined };
  if (key.type === 'escape' || (key.type === 'backspace' && prompt.text === '')) return withoutPrompt;
  if (key.type !== 'enter') return { ...state, prompt: editPrompt(prompt, key, state.promptHistory) };
  const isJump = prompt.type === 'index' || prompt.type === 'offset';
  if (prompt.text === '' && isJump) return withoutPrompt;
  const promptHistory = addToPromptHistory(state.promptHistory, prompt);
  return submitPrompt({ ...withoutPrompt, promptHistory }, prompt, log);
}

function submitPrompt(state: InspectorState, { type, text }: Prompt, log: RowNavigation): InspectorState {
  const toPattern = (typed: string) => applyIgnoreCase(typed, state.ignoresCase);
  if (type === 'search') return searchForPattern({ ...state, pattern: toPattern(text) || state.pattern }, 'forward');
  if (type === 'filter' && isCondition(text)) return setFilter(state, text);
  if (type === 'filter') return setFilter(state, /^!./.test(text) ? `!${toPattern(text.slice(1))}` : toPattern(text));
  if (type === 'index' && /^(q|quit)!?$/.test(text.trim())) return { ...state, exitReason: 'quit' };
  const number = parseUint64(text);
  // After `:`, anything that is not a number is taken as a time.
  if (number === undefined && type === 'index' && !INTEGER_PATTERN.test(text))
    return startSearch(state, { time: text.trim(), fromRow: state.cursor });
  if (number === undefined) return { ...state, message: `Expected a number from 0 to 2^64-1, not "${text}".` };
  if (type === 'index') return jumpToIndex(state, number, log);
  return jumpIfFound(state, log.findRowByOffset(Number(number), state.cursor), 'The log is empty.', log);
}

function searchForPattern(state: InspectorState, direction: 'forward' | 'backward'): InspectorState {
  const { pattern, cursor } = state;
  if (pattern === undefined) return { ...state, message: 'No search yet. Press / to search.' };
  return startSearch(state, { pattern, direction, fromRow: cursor });
}

function startSearch(state: InspectorState, request: SearchRequest | TimeSearch): InspectorState {
  const id = state.lastScanId + 1;
  const isPartial = !areRowsLoaded(state);
  return { ...state, search: { ...request, id, reachedRow: request.fromRow, isPartial }, lastScanId: id };
}

/** Restricts the list to the rows that match `pattern`. An empty pattern matches all rows. */
export function setFilter(
  state: InspectorState,
  pattern: string,
  hidesLeases = state.filter?.hidesLeases ?? false,
): InspectorState {
  const id = state.lastScanId + 1;
  const filter =
    pattern === '' && !hidesLeases ? undefined : { pattern, hidesLeases, id, scannedFraction: 0, isStopped: false };
  return { ...state, filter, lastScanId: id };
}

function parseUint64(text: string): bigint | undefined {
  if (!INTEGER_PATTERN.test(text)) return undefined;
  const value = BigInt(text.trim());
  return value <= UINT64_MAX ? value : undefined;
}
