import { isDeepStrictEqual } from 'node:util';
import { SecretMasker } from '../../../inspect/log/entry/secrets.ts';
import type { SelectionLabel } from '../../../inspect/log/entry/selection.ts';
import {
  ROW_PREVIEW_CHARACTERS_MAX,
  type RowBytes,
  type RowContent,
  readRowBytes,
  readRowContents,
} from '../../../inspect/log/index/row-content.ts';
import type { RowLookup } from '../../../inspect/log/index/row-index.ts';
import type { KeyView } from '../../../inspect/model/log-format.ts';
import { EXCERPT_BYTES_MAX } from '../../../lib/limits.ts';
import type { FollowedNode } from '../../log/followed-node.ts';
import type { EntryEffect } from './history-loader.ts';
import { computeInspectorLayout, type InspectorState } from './inspector-state.ts';
import { findRow, isSameRow, type ListData } from './list-view.ts';
import type { KvState } from './state-loader.ts';

/** The data read from the log for one inspector screen. */
export interface ScreenContent {
  readonly rowContents: readonly RowContent[];
  /** The length to which the previews in `rowContents` were cut. */
  readonly previewLength?: number;
  /** The raw bytes of the selected row; undefined if they were not read. */
  readonly bytes: RowBytes | undefined;
}

/** Reads what the screen shows, but takes large entries from the `last` one. Errors: `not-permitted`, `disk-failed`. */
export async function readScreenContent(
  state: InspectorState,
  log: RowLookup,
  last?: ScreenContent,
): Promise<ScreenContent> {
  const { listRows } = computeInspectorLayout(state);
  const visibleCount = Math.max(0, Math.min(listRows, log.rowCount - state.listTop));
  const rows = Array.from({ length: visibleCount }, (_, i) => log.getRow(state.listTop + i));
  // The history is loaded for the key of the selected entry, even without a detail pane.
  const selectedRow = findRow(log, state.cursor);
  const previewLength = ROW_PREVIEW_CHARACTERS_MAX + state.commandScrollColumns;
  const kept = (last?.previewLength === previewLength ? last.rowContents : []).filter(
    (content) =>
      content.type === 'entry' && content.size > EXCERPT_BYTES_MAX && rows.some((row) => isSameRow(row, content.row)),
  );
  const unread = rows.filter((row) => !kept.some((content) => isSameRow(row, content.row)));
  const added = await readRowContents(unread, new SecretMasker(state.areSecretsMasked), previewLength, log.members);
  const bytes = selectedRow === undefined ? undefined : await readRowBytes(selectedRow);
  // The views cache what they derive from the selected row by the identity of `bytes`.
  const isUnchanged = isDeepStrictEqual(bytes, last?.bytes);
  return { rowContents: [...kept, ...added], previewLength, bytes: isUnchanged ? last?.bytes : bytes };
}

/** The data that the inspector draws, besides its own state. */
export interface InspectorData extends ScreenContent, ListData {
  /** The key-value state after the selected row; undefined if it is neither asked for nor previewed. */
  readonly kvState: KvState | undefined;
  /** What the selected entry did to the key that it writes; undefined if that is not shown or not loaded yet. */
  readonly entryEffect: EntryEffect | undefined;
  readonly keyView?: KeyView | undefined;
  /** The name of the log, for the title. */
  readonly name: string;
  readonly node?: FollowedNode | undefined;
  /** A description of the command-line flags that select entries; undefined if there are none. */
  readonly selectionLabel: SelectionLabel | undefined;
}
