import type { RowLookup } from '../../../inspect/browse/log-index.ts';
import {
  ROW_PREVIEW_CHARACTERS_MAX,
  type RowBytes,
  type RowContent,
  readRowBytes,
  readRowContents,
} from '../../../inspect/browse/row-content.ts';
import { SecretMasker } from '../../../inspect/entry/secrets.ts';
import type { SelectionLabel } from '../../../inspect/entry/selection.ts';
import type { StateLookupResult } from '../../../inspect/replay/state-timeline.ts';
import { type InspectorState, isAwaitingChange, layoutOf } from './inspector-state.ts';
import type { EntryStory } from './story-loader.ts';

/** What was read from the log for one screen. */
export interface ScreenContent {
  /** Of the entries in the list. */
  readonly contents: readonly RowContent[];
  /** Of the selected row. */
  readonly bytes: RowBytes | undefined;
}

/** Reads what a screen shows of the log. Errors: `not-permitted`, `disk-failed`. */
export async function readScreen(state: InspectorState, log: RowLookup): Promise<ScreenContent> {
  const { listRows, detailRows } = layoutOf(state);
  const listed = Math.max(0, Math.min(listRows, log.rowCount - state.top));
  const rows = Array.from({ length: listed }, (_, i) => log.getRow(state.top + i));
  const isRead = detailRows > 0 || isAwaitingChange(state);
  const selected = isRead && state.cursor < log.rowCount ? log.getRow(state.cursor) : undefined;
  return {
    contents: await readRowContents(
      rows,
      new SecretMasker(state.areSecretsMasked),
      ROW_PREVIEW_CHARACTERS_MAX + state.listLeft,
    ),
    bytes: selected === undefined ? undefined : await readRowBytes(selected),
  };
}

/** The data that the inspector draws, besides its own state. */
export interface InspectorData extends ScreenContent {
  readonly log: RowLookup;
  /** The key-value state after the selected row; undefined if it is not shown. */
  readonly state: StateLookupResult | undefined;
  /** What the selected entry did to its key; undefined if it is not shown or not read yet. */
  readonly story: EntryStory | undefined;
  /** The name of the log, for the title. */
  readonly name: string;
  /** The selection of entries; undefined if all are shown. */
  readonly filter: SelectionLabel | undefined;
}
