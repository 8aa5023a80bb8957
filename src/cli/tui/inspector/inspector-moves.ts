import type { RowLookup } from '../../../inspect/browse/log-index.ts';
import { areRowsKnown, type InspectorState, layoutOf } from './inspector-state.ts';

/** The keys that go to a place in the log. */
export function navigate(state: InspectorState, character: string, log: RowLookup): InspectorState {
  const { cursor } = state;
  const soFar = areRowsKnown(state) ? '' : ' yet';
  switch (character) {
    case 'e':
      return jumpedIf(state, log.findNextDamage(cursor), `No damage after this row${soFar}.`, log);
    case 'E':
      return jumpedIf(state, log.findPreviousDamage(cursor), 'No damage before this row.', log);
    case 't':
      return jumpedIf(state, log.findNextTermChange(cursor), `No new term after this row${soFar}.`, log);
    case 'T':
      return jumpedIf(state, log.findPreviousTermChange(cursor), 'No new term before this row.', log);
    case 'F':
    case 'f':
      return state.isFollowing
        ? { ...state, isFollowing: false }
        : { ...jumped(state, log.rowCount - 1, log), isFollowing: true };
    default:
      return { ...state, message: `Unknown key ${JSON.stringify(character)}. Press ? for help.` };
  }
}

export function toIndex(state: InspectorState, index: bigint, log: RowLookup): InspectorState {
  const found = log.findRowByIndex(index);
  if (found?.isExact === true) return jumped(state, found.row, log);
  if (!areRowsKnown(state)) return { ...state, awaited: index };
  if (state.filter !== undefined)
    return { ...state, message: `Index ${index} does not match. & and Enter list all rows.` };
  if (found === undefined) return { ...state, message: 'The log is empty.' };
  const last = lastIndexOf(log);
  const hint =
    last !== undefined && index > last
      ? ` The last one is ${last}.`
      : index === 0n
        ? ' The first one is 1.'
        : ' It would be here.';
  return { ...jumped(state, found.row, log), message: `There is no index ${index}.${hint}` };
}

/** The last index; undefined if the log ends in damage, which may hide more. */
function lastIndexOf(log: RowLookup): bigint | undefined {
  let number = log.rowCount - 1;
  while (number >= 0 && !log.hasDamage(number, number + 1)) {
    const row = log.getRow(number);
    if (row.type === 'entry') return row.index;
    number--;
  }
  return undefined;
}

/** Goes to the last indexed row, and to the end of the log as soon as that is indexed. */
export function toEnd(state: InspectorState, log: RowLookup): InspectorState {
  const atLast = jumped(state, log.rowCount - 1, log);
  if (areRowsKnown(state)) return atLast;
  return { ...atLast, awaited: 'end' };
}

/** Goes to a row, and remembers the one before. */
export function jumped(state: InspectorState, row: number, log: RowLookup): InspectorState {
  return leaped({ ...state, before: log.toUnfilteredRow(state.cursor) }, row, log);
}

export function jumpedIf(
  state: InspectorState,
  row: number | undefined,
  otherwise: string,
  log: RowLookup,
): InspectorState {
  return row === undefined ? { ...state, message: otherwise } : jumped(state, row, log);
}

/** Goes to a row because the user wants to, which ends following. */
export function leaped(state: InspectorState, row: number, log: RowLookup): InspectorState {
  return moved({ ...state, isFollowing: false, awaited: undefined }, row, log);
}

export function moved(state: InspectorState, row: number, log: RowLookup): InspectorState {
  const cursor = Math.max(0, Math.min(row, log.rowCount - 1));
  const isSame = cursor === state.cursor;
  const { detailTop, keyNumber } = isSame ? state : { detailTop: 0, keyNumber: 0 };
  return scrolled({ ...state, cursor, detailTop, keyNumber }, log);
}

/** Keeps the selected row on the screen, and leaves no room below the last row. */
export function scrolled(state: InspectorState, log: RowLookup): InspectorState {
  const { listRows } = layoutOf(state);
  const lastTop = Math.max(0, log.rowCount - listRows);
  return { ...state, top: Math.min(topFor(state, listRows), lastTop) };
}

/** The first row of the list. After a far jump the selected row is in the middle. */
function topFor({ cursor, top }: InspectorState, listRows: number): number {
  // If the list is hidden, it does not move, so that it comes back as it was.
  if (listRows === 0) return Math.min(top, cursor);
  if (cursor >= top && cursor < top + listRows) return top;
  const isFar = cursor < top - listRows || cursor >= top + 2 * listRows;
  if (isFar) return Math.max(0, cursor - Math.floor(listRows / 2));
  return cursor < top ? cursor : cursor - listRows + 1;
}

/** Scrolls the detail, up to its last line. */
export function detailMoved(state: InspectorState, lines: number): InspectorState {
  const last = Math.max(0, state.drawn.detailLines - layoutOf(state).detailRows);
  return { ...state, detailTop: Math.max(0, Math.min(state.detailTop + lines, last)) };
}
