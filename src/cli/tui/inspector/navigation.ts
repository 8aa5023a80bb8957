// Pure state transitions that move the inspector's cursor and scroll its panes. A row is one line of the list: an
// entry or a damaged region.

import { lacksEntries } from '../../../inspect/log/index/coverage.ts';
import type { RowNavigation } from '../../../inspect/log/index/row-index.ts';
import { type Bookmark, createBookmark, findBookmark } from './bookmark.ts';
import {
  areRowsLoaded,
  computeInspectorLayout,
  type EntryTarget,
  type InspectorState,
  isEndLoaded,
} from './inspector-state.ts';

/** Jumps to the entry with a log index. If that part of the log is not loaded yet, the jump is deferred. */
export function jumpToIndex(state: InspectorState, index: bigint, log: RowNavigation): InspectorState {
  const nearest = log.findRowByIndex(index);
  if (nearest?.isExact === true) return jumpRememberingOrigin(state, nearest.row, log);
  if (!areRowsLoaded(state)) return { ...state, pendingJump: index };
  if (state.filter !== undefined)
    return {
      ...state,
      message: `${state.indexName === 'index' ? 'Index' : 'Revision'} ${index} is filtered out. Press ${state.filter.pattern ? 'Esc' : 'L'} to clear the filter.`,
    };
  if (nearest === undefined) return { ...state, message: 'The log is empty.' };
  const lastIndex = findLastIndex(log);
  const hint =
    lastIndex !== undefined && index > lastIndex
      ? ` The last one is ${lastIndex}.`
      : index === 0n && state.indexName === 'index'
        ? ' The first one is 1.'
        : ' This is the nearest row.';
  return {
    ...jumpRememberingOrigin(state, nearest.row, log),
    message: `There is no ${state.indexName} ${index}.${hint}`,
  };
}

/** Jumps to an entry that a node has reported, once it is loaded. If this log lacks it, the message says why. */
export function jumpToTarget(state: InspectorState, target: EntryTarget, log: RowNavigation): InspectorState {
  const { by, value } = target;
  const row = by === 'index' ? log.findRowByIndex(value)?.row : findTermStart(value, log);
  const found = createBookmark(row ?? log.rowCount - 1, log);
  // The oldest entry that is left need not be the first of its term.
  const mayBeCompacted = row === 0 && found !== undefined && found.index > (by === 'index' ? value : 1n);
  const isExact = found?.[by] === value && !found.isDamage && !mayBeCompacted;
  if (!isExact && !areRowsLoaded(state)) return setCursor(state, state.cursor, log);
  const reason = mayBeCompacted
    ? `Entries before ${found.index} were compacted`
    : `This log has no entry ${by === 'index' ? value : `of term ${value}`}`;
  const message = isExact ? undefined : `${reason}, so the nearest row is selected.`;
  return { ...jumpRememberingOrigin(state, row ?? log.rowCount - 1, log), message };
}

/** Returns the first row of `term`, or else of the next higher term. */
function findTermStart(term: bigint, log: RowNavigation): number | undefined {
  let row: number | undefined = 0;
  while (row !== undefined && (createBookmark(row, log)?.term ?? -1n) < term) row = log.findNextTermChange(row);
  return row;
}

/** Returns the last log index, or undefined if the log ends in damage, which may hide more entries. */
function findLastIndex(log: RowNavigation): bigint | undefined {
  const row = log.getRow(log.rowCount - 1);
  return row.type === 'entry' ? row.index : undefined;
}

/** Jumps to the last row loaded so far. If more rows are loading, jumps again once they are complete. */
export function jumpToEnd(state: InspectorState, log: RowNavigation): InspectorState {
  const atLastRow = jumpRememberingOrigin(state, log.rowCount - 1, log);
  if (isEndLoaded(state)) return atLastRow;
  return { ...atLastRow, pendingJump: 'end' };
}

/** Jumps to a row, and remembers the current row, so that the user can return to it by pressing `'` twice. */
export function jumpRememberingOrigin(state: InspectorState, row: number, log: RowNavigation): InspectorState {
  const { listRows } = computeInspectorLayout(state);
  // The target is centred unless the rows on both sides of it are already in view.
  const isInView = row > state.listTop && row < state.listTop + listRows - 1;
  const listTop = isInView || listRows === 0 ? state.listTop : Math.max(0, row - Math.floor(listRows / 2));
  return moveCursor({ ...state, listTop, rowBeforeJump: createBookmark(state.cursor, log) }, row, log);
}

export function jumpIfFound(
  state: InspectorState,
  row: number | undefined,
  notFoundMessage: string,
  log: RowNavigation,
): InspectorState {
  return row === undefined
    ? { ...state, message: lacksEntries(state.backlog) ? `Still fetching. ${notFoundMessage}` : notFoundMessage }
    : jumpRememberingOrigin(state, row, log);
}

/** Moves the cursor at the user's request, which stops following new entries and cancels a deferred jump. */
export function moveCursor(state: InspectorState, row: number, log: RowNavigation): InspectorState {
  return setCursor({ ...state, isFollowing: false, pendingJump: undefined, heldCursor: undefined }, row, log);
}

/** Selects a row, clamped to the list, and scrolls it into view. A new selection resets the detail pane. */
export function setCursor(state: InspectorState, row: number, log: RowNavigation): InspectorState {
  const cursor = Math.max(0, Math.min(row, log.rowCount - 1));
  const isSameRow = cursor === state.cursor;
  const { detailTop, storeKeyPosition } = isSameRow ? state : { detailTop: 0, storeKeyPosition: 0 };
  return scrollToCursor({ ...state, cursor, detailTop, storeKeyPosition }, log);
}

/** Scrolls the list so that the selected row is visible and no blank space is left below the last row. */
export function scrollToCursor(state: InspectorState, log: RowNavigation): InspectorState {
  const { listRows } = computeInspectorLayout(state);
  const topMax = Math.max(0, log.rowCount - listRows);
  return { ...state, listTop: Math.min(computeListTop(state, listRows), topMax) };
}

/** Computes the first visible row of the list. After a far jump, the selected row is centred. */
function computeListTop({ cursor, listTop }: InspectorState, listRows: number): number {
  // A hidden list keeps its position, so that it reappears unchanged.
  if (listRows === 0) return Math.min(listTop, cursor);
  if (cursor >= listTop && cursor < listTop + listRows) return listTop;
  const isFar = cursor < listTop - listRows || cursor >= listTop + 2 * listRows;
  if (isFar) return Math.max(0, cursor - Math.floor(listRows / 2));
  return cursor < listTop ? cursor : cursor - listRows + 1;
}

export function scrollDetail(state: InspectorState, lineDelta: number): InspectorState {
  const { detailTopMin, detailTopMax } = state.screenMetrics;
  return { ...state, detailTop: Math.max(detailTopMin, Math.min(state.detailTop + lineDelta, detailTopMax)) };
}

/** Finds a bookmark's row. If its entry is not there, the message says why. */
export function locateBookmark(
  state: InspectorState,
  bookmark: Bookmark,
  log: RowNavigation,
): { readonly row: number; readonly message?: string } {
  const { row, loss } = findBookmark(bookmark, log);
  if (loss === undefined) return { row };
  const entry = `Entry ${bookmark.index}`;
  if (loss === 'replaced') return { row, message: `${entry} of term ${bookmark.term} was replaced.` };
  if (createBookmark(row, log)?.isDamage) return { row, message: `${entry} cannot be read.` };
  const reason = state.filter === undefined ? 'no longer in the log' : 'filtered out or no longer in the log';
  return { row, message: `${entry} is ${reason}. This is the nearest row.` };
}

/** Remembers the selected entry just before the log drops all but `keptCount` rows, and suspends a search among them. */
export function holdCursor(state: InspectorState, keptCount: number, log: RowNavigation): InspectorState {
  const { cursor, listTop, search } = state;
  const bookmark = createBookmark(cursor, log);
  const held = state.heldCursor ?? (bookmark && { bookmark, cursor, listTop });
  if (held === undefined) return state;
  const heldCursor = { ...held, isIndexed: false };
  if (search === undefined || log.toUnfilteredRow(search.reachedRow) < keptCount) return { ...state, heldCursor };
  return { ...state, search: undefined, heldCursor: { ...heldCursor, search } };
}

/** Returns to the held entry, on the same line of the screen, once it is listed again or known to be gone. */
export function restoreCursor(
  state: InspectorState,
  log: RowNavigation & { readonly isFullyScanned?: boolean },
): InspectorState {
  const held = state.heldCursor;
  if (!held?.isIndexed) return state;
  const { row, message } = locateBookmark(state, held.bookmark, log);
  if (message !== undefined && log.isFullyScanned === false && !state.filter?.isStopped) return state;
  const shift = row - held.cursor;
  const fromRow = Math.max(0, (held.search?.fromRow ?? 0) + shift);
  const search = state.search ?? (held.search && { ...held.search, fromRow, reachedRow: fromRow });
  const released = { ...state, search, heldCursor: undefined };
  if (state.isFollowing) return released;
  // A row of damage that disappears, such as a torn tail, is no loss.
  const shown = (held.bookmark.isDamage ? undefined : message) ?? (held.isAwaited ? undefined : state.message);
  // After a rejoin, the log is empty at first, and then gets the entry back.
  const isAwaited =
    !held.bookmark.isDamage && held.bookmark.index > (createBookmark(log.rowCount - 1, log)?.index ?? 0n);
  const heldCursor = isAwaited ? { ...held, search: undefined, isAwaited } : undefined;
  return { ...released, heldCursor, cursor: row, listTop: Math.max(0, held.listTop + shift), message: shown };
}

/** Keeps the cursor on its index when one list of rows replaces another. */
export function carryCursor(state: InspectorState, before: RowNavigation, after: RowNavigation): InspectorState {
  const { heldCursor } = holdCursor(state, 0, before);
  if (before === after || heldCursor === undefined) return state;
  return restoreCursor({ ...state, heldCursor: { ...heldCursor, isIndexed: true } }, after);
}
