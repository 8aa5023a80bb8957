import type { RowLookup } from '../../../inspect/browse/log-index.ts';
import { scrolled } from './inspector-moves.ts';
import { type InspectorState, layoutOf, type Pane } from './inspector-state.ts';

/** Shows or hides the key-value state. If it needed another pane, the former one comes back with it hidden. */
export function stateToggled(state: InspectorState, log: RowLookup): InspectorState {
  const { pane, stateView } = state;
  const hasRoom = layoutOf(state).detailRows > 0;
  if (stateView !== undefined && hasRoom) {
    const hidden = { ...state, stateView: undefined, pane: stateView.paneBefore ?? pane };
    return scrolled({ ...hidden, detailTop: 0 }, log);
  }
  const wider = layoutOf({ ...state, pane: 'split' }).pane === 'split' ? 'split' : 'detail';
  const stateShown = { ...state, stateView: { paneBefore: hasRoom ? undefined : pane } };
  return scrolled({ ...stateShown, pane: hasRoom ? pane : wider, detailTop: 0 }, log);
}

export function paneAfter(state: InspectorState): Pane {
  switch (layoutOf(state).pane) {
    case 'split':
      return 'detail';
    case 'detail':
      return 'list';
    case 'list':
      return layoutOf({ ...state, pane: 'split' }).pane === 'split' ? 'split' : 'detail';
  }
}

/** Moves the commands of the list by half a screen, as less does, and no further than to the end of the longest. */
export function sideways(state: InspectorState, direction: 1 | -1): InspectorState {
  const left = Math.max(0, state.listLeft + direction * Math.floor(state.size.columns / 2));
  return left > 0 && left >= state.drawn.commandColumns && direction > 0
    ? state
    : { ...state, listLeft: left };
}
