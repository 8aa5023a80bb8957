import type { RowLookup } from '../../../inspect/browse/log-index.ts';
import { scrollToCursor } from './inspector-moves.ts';
import { computeInspectorLayout, type InspectorState, type Pane } from './inspector-state.ts';

/** Shows or hides the key-value state. If showing it switched the pane, hiding it restores the previous pane. */
export function toggleStateView(state: InspectorState, log: RowLookup): InspectorState {
  const { pane, stateView } = state;
  const hasRoom = computeInspectorLayout(state).detailRows > 0;
  if (stateView !== undefined && hasRoom) {
    const hidden = { ...state, stateView: undefined, pane: stateView.paneBefore ?? pane };
    return scrollToCursor({ ...hidden, detailTop: 0 }, log);
  }
  const paneWithDetail =
    computeInspectorLayout({ ...state, pane: 'split' }).pane === 'split' ? 'split' : 'detail';
  const stateShown = { ...state, stateView: { paneBefore: hasRoom ? undefined : pane } };
  return scrollToCursor({ ...stateShown, pane: hasRoom ? pane : paneWithDetail, detailTop: 0 }, log);
}

export function getNextPane(state: InspectorState): Pane {
  switch (computeInspectorLayout(state).pane) {
    case 'split':
      return 'detail';
    case 'detail':
      return 'list';
    case 'list':
      return computeInspectorLayout({ ...state, pane: 'split' }).pane === 'split' ? 'split' : 'detail';
  }
}

/** Scrolls the command column by half a screen, as `less` does, but not past the end of the longest command. */
export function scrollHorizontally(state: InspectorState, direction: 1 | -1): InspectorState {
  const left = Math.max(0, state.listLeft + direction * Math.floor(state.size.columns / 2));
  return left > 0 && left >= state.drawn.commandColumns && direction > 0
    ? state
    : { ...state, listLeft: left };
}
