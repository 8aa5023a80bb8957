// Pure state transitions that move the inspector's cursor and scroll its panes. A row is one line of the list: an
// entry or a damaged region.

import type { RowNavigation } from '../../../inspect/log/index/row-index.ts';
import { areRowsLoaded, computeInspectorLayout, type InspectorState } from './inspector-state.ts';

/** Jumps to the entry with a log index. If that part of the log is not loaded yet, the jump is deferred. */
export function jumpToIndex(state: InspectorState, index: bigint, log: RowNavigation): InspectorState {
  const nearest = log.findRowByIndex(index);
  if (nearest?.isExact === true) return jumpRememberingOrigin(state, nearest.row, log);
  if (!areRowsLoaded(state)) return { ...state, pendingJump: index };
  if (state.filter !== undefined)
    return {
      ...state,
      message: `${state.indexName === 'index' ? 'Index' : 'Revision'} ${index} is filtered out. Press & and Enter to show all rows.`,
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

/** Returns the last log index, or undefined if the log ends in damage, which may hide more entries. */
function findLastIndex(log: RowNavigation): bigint | undefined {
  const row = log.getRow(log.rowCount - 1);
  return row.type === 'entry' ? row.index : undefined;
}

/** Jumps to the last row loaded so far. If more rows are loading, jumps again once they are complete. */
export function jumpToEnd(state: InspectorState, log: RowNavigation): InspectorState {
  const atLastRow = jumpRememberingOrigin(state, log.rowCount - 1, log);
  if (areRowsLoaded(state)) return atLastRow;
  return { ...atLastRow, pendingJump: 'end' };
}

/** Jumps to a row, and remembers the current row, so that the user can return to it by pressing `'` twice. */
export function jumpRememberingOrigin(state: InspectorState, row: number, log: RowNavigation): InspectorState {
  const { listRows } = computeInspectorLayout(state);
  // The target is centred unless the rows on both sides of it are already in view.
  const isInView = row > state.listTop && row < state.listTop + listRows - 1;
  const listTop = isInView || listRows === 0 ? state.listTop : Math.max(0, row - Math.floor(listRows / 2));
  return moveCursor({ ...state, listTop, rowBeforeJump: log.toUnfilteredRow(state.cursor) }, row, log);
}

export function jumpIfFound(
  state: InspectorState,
  row: number | undefined,
  notFoundMessage: string,
  log: RowNavigation,
): InspectorState {
  return row === undefined ? { ...state, message: notFoundMessage } : jumpRememberingOrigin(state, row, log);
}

/** Moves the cursor at the user's request, which stops following new entries and cancels a deferred jump. */
export function moveCursor(state: InspectorState, row: number, log: RowNavigation): InspectorState {
  return setCursor({ ...state, isFollowing: false, pendingJump: undefined }, row, log);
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
