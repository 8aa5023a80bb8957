import {
  ROW_PREVIEW_CHARACTERS_MAX,
  type RowBytes,
  type RowContent,
  readRowBytes,
  readRowContents,
} from '../../../inspect/browse/row-content.ts';
import type { RowLookup } from '../../../inspect/browse/row-index.ts';
import { SecretMasker } from '../../../inspect/entry/secrets.ts';
import type { SelectionLabel } from '../../../inspect/entry/selection.ts';
import type { StateLookupResult } from '../../../inspect/replay/state-timeline.ts';
import type { EntryEffect } from './history-loader.ts';
import { computeInspectorLayout, hasPendingKeyChangeJump, type InspectorState } from './inspector-state.ts';
import { findRow } from './list-view.ts';

/** The data read from the log for one inspector screen. */
export interface ScreenContent {
  readonly rowContents: readonly RowContent[];
  /** The raw bytes of the selected row; undefined if they were not read. */
  readonly bytes: RowBytes | undefined;
}

/** Reads the parts of the log that the screen shows. Errors: `not-permitted`, `disk-failed`. */
export async function readScreenContent(state: InspectorState, log: RowLookup): Promise<ScreenContent> {
  const { listRows, detailRows } = computeInspectorLayout(state);
  const visibleCount = Math.max(0, Math.min(listRows, log.rowCount - state.listTop));
  const rows = Array.from({ length: visibleCount }, (_, i) => log.getRow(state.listTop + i));
  // A jump to a key's next or previous change reads the key from the selected entry, even without a detail pane.
  const needsBytes = detailRows > 0 || hasPendingKeyChangeJump(state);
  const selectedRow = needsBytes ? findRow(log, state.cursor) : undefined;
  return {
    rowContents: await readRowContents(
      rows,
      new SecretMasker(state.areSecretsMasked),
      ROW_PREVIEW_CHARACTERS_MAX + state.commandScrollColumns,
    ),
    bytes: selectedRow === undefined ? undefined : await readRowBytes(selectedRow),
  };
}

/** The data that the inspector draws, besides its own state. */
export interface InspectorData extends ScreenContent {
  readonly log: RowLookup;
  /** The key-value state after the selected row; undefined if it is not shown. */
  readonly kvState: StateLookupResult | undefined;
  /** What the selected entry did to the key that it writes; undefined if that is not shown or not loaded yet. */
  readonly entryEffect: EntryEffect | undefined;
  /** The name of the log, for the title. */
  readonly name: string;
  /** A description of the command-line flags that select entries; undefined if there are none. */
  readonly selectionLabel: SelectionLabel | undefined;
}
