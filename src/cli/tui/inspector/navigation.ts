// Pure state transitions that move the inspector's cursor and scroll its panes.

import type { RowLookup } from '../../../inspect/browse/row-index.ts';
import { areRowsLoaded, computeInspectorLayout, type InspectorState } from './inspector-state.ts';

/** Handles the keys that jump to damage or to a new term, and the key that toggles following. */
export function handleNavigationKey(
  state: InspectorState,
  character: string,
  log: RowLookup,
): InspectorState {
  const { cursor } = state;
  const soFar = areRowsLoaded(state) ? '' : ' yet';
  switch (character) {
    case 'e':
      return jumpIfFound(state, log.findNextDamage(cursor), `No damage after this row${soFar}.`, log);
    case 'E':
      return jumpIfFound(state, log.findPreviousDamage(cursor), 'No damage before this row.', log);
    case 't':
      return jumpIfFound(state, log.findNextTermChange(cursor), `No new term after this row${soFar}.`, log);
    case 'T':
      return jumpIfFound(state, log.findPreviousTermChange(cursor), 'No new term before this row.', log);
    case 'F':
    case 'f':
      return state.isFollowing
        ? { ...state, isFollowing: false }
        : { ...jumpAndMark(state, log.rowCount - 1, log), isFollowing: true };
    default:
      return { ...state, message: `Unknown key ${JSON.stringify(character)}. Press ? for help.` };
  }
}

/** Jumps to the entry with a log index. If that part of the log is not loaded yet, the jump is deferred. */
export function jumpToIndex(state: InspectorState, index: bigint, log: RowLookup): InspectorState {
  const found = log.findRowByIndex(index);
  if (found?.isExact === true) return jumpAndMark(state, found.row, log);
  if (!areRowsLoaded(state)) return { ...state, awaited: index };
  if (state.filter !== undefined)
    return { ...state, message: `Index ${index} does not match. & and Enter list all rows.` };
  if (found === undefined) return { ...state, message: 'The log is empty.' };
  const last = findLastIndex(log);
  const hint =
    last !== undefined && index > last
      ? ` The last one is ${last}.`
      : index === 0n
        ? ' The first one is 1.'
        : ' It would be here.';
  return { ...jumpAndMark(state, found.row, log), message: `There is no index ${index}.${hint}` };
}

/** Returns the last log index, or undefined if the log ends in damage, which may hide more entries. */
function findLastIndex(log: RowLookup): bigint | undefined {
  let number = log.rowCount - 1;
  while (number >= 0 && !log.hasDamage(number, number + 1)) {
    const row = log.getRow(number);
    if (row.type === 'entry') return row.index;
    number--;
  }
  return undefined;
}

/** Jumps to the last row indexed so far, and on to the end of the log once indexing is complete. */
export function jumpToEnd(state: InspectorState, log: RowLookup): InspectorState {
  const atLast = jumpAndMark(state, log.rowCount - 1, log);
  if (areRowsLoaded(state)) return atLast;
  return { ...atLast, awaited: 'end' };
}

/** Jumps to a row, and remembers the current one so that `''` can return to it. */
export function jumpAndMark(state: InspectorState, row: number, log: RowLookup): InspectorState {
  return jumpTo({ ...state, before: log.toUnfilteredRow(state.cursor) }, row, log);
}

export function jumpIfFound(
  state: InspectorState,
  row: number | undefined,
  notFoundMessage: string,
  log: RowLookup,
): InspectorState {
  return row === undefined ? { ...state, message: notFoundMessage } : jumpAndMark(state, row, log);
}

/** Moves the cursor at the user's request, which stops following and cancels a deferred jump. */
export function jumpTo(state: InspectorState, row: number, log: RowLookup): InspectorState {
  return setCursor({ ...state, isFollowing: false, awaited: undefined }, row, log);
}

export function setCursor(state: InspectorState, row: number, log: RowLookup): InspectorState {
  const cursor = Math.max(0, Math.min(row, log.rowCount - 1));
  const isSame = cursor === state.cursor;
  const { detailTop, keyNumber } = isSame ? state : { detailTop: 0, keyNumber: 0 };
  return scrollToCursor({ ...state, cursor, detailTop, keyNumber }, log);
}

/** Scrolls the list so that the selected row is visible and no blank space is left below the last row. */
export function scrollToCursor(state: InspectorState, log: RowLookup): InspectorState {
  const { listRows } = computeInspectorLayout(state);
  const lastTop = Math.max(0, log.rowCount - listRows);
  return { ...state, top: Math.min(computeListTop(state, listRows), lastTop) };
}

/** Computes the first visible row of the list. After a far jump, the selected row is centred. */
function computeListTop({ cursor, top }: InspectorState, listRows: number): number {
  // A hidden list keeps its position, so that it reappears unchanged.
  if (listRows === 0) return Math.min(top, cursor);
  if (cursor >= top && cursor < top + listRows) return top;
  const isFar = cursor < top - listRows || cursor >= top + 2 * listRows;
  if (isFar) return Math.max(0, cursor - Math.floor(listRows / 2));
  return cursor < top ? cursor : cursor - listRows + 1;
}

/** Scrolls the detail pane by `lines`, but not past its last line. */
export function scrollDetail(state: InspectorState, lines: number): InspectorState {
  const last = Math.max(0, state.drawn.detailLines - computeInspectorLayout(state).detailRows);
  return { ...state, detailTop: Math.max(0, Math.min(state.detailTop + lines, last)) };
}
