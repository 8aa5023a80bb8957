// Chooses the part of a backup that a command needs. A backup can hold days of entries, so staging all of it is slow.

import { computeFirstIndex, type SelectionRequest } from '../../inspect/log/entry/selection.ts';
import { RaftError } from '../../lib/errors.ts';
import { type BackupListing, getLastBackupIndex, listRestoreChains } from '../backup/directory.ts';
import { readEntriesHeader, returnIfDamaged } from '../backup/files.ts';
import { findBackupIndexAt } from '../backup/state-at.ts';

/** The entries that follow index `after`, up to `last`. A replay starts at or before `after` if it can. */
export interface BackupWindow {
  readonly after: number;
  readonly last: number;
}

/** The window of the state at an index or a time; by default, of the latest one. Errors: see `findBackupIndexAt`. */
export async function findStateWindow(backup: BackupListing, at: bigint | Date | undefined): Promise<BackupWindow> {
  const index =
    at instanceof Date
      ? await findBackupIndexAt(backup, at.getTime(), '--at')
      : Math.min(Number(at ?? Infinity), getLastBackupIndex(backup));
  return { after: index, last: index };
}

/** A window with at least the selected entries. */
export async function findSelectionWindow(backup: BackupListing, selection: SelectionRequest): Promise<BackupWindow> {
  const { from = 1n, to = Infinity, since, until } = selection;
  const lastIndex = getLastBackupIndex(backup);
  // A clock can go back, so every file is checked. Entries without a time take that of an earlier one, so the window
  // includes one more file at its end.
  let [first, last] = since || until ? [lastIndex + 1, 0] : [1, lastIndex];
  let isSelected = false;
  for (const file of since || until ? backup.entriesFiles : []) {
    const header = await readEntriesHeader(file).catch(returnIfDamaged);
    const timesMs = header instanceof RaftError ? null : header.timesMs;
    if (isSelected) last = Math.max(last, file.last);
    isSelected = timesMs === null || (timesMs[1] >= Number(since ?? 0) && timesMs[0] <= Number(until ?? Infinity));
    if (isSelected) [first, last] = [Math.min(first, file.first), Math.max(last, file.last)];
  }
  last = Math.min(last, Number(to));
  // Across a gap, the last entries begin earlier than their number suggests.
  const start = computeFirstIndex(selection, lastIndex);
  const isUnbroken = listRestoreChains(backup).some((chain) => chain.snapshot.index < start && chain.last >= last);
  return { after: Math.max(first, isUnbroken ? start : Number(from)) - 1, last };
}

/** The viewer shows the first range if the selection has a start but no tail, and otherwise the last. */
export function chooseViewedRange({ from, since, tail }: SelectionRequest): 0 | -1 {
  return (from ?? since) === undefined || tail !== undefined ? -1 : 0;
}

/** Like `findSelectionWindow`, but within one range between gaps. */
export async function findRangeWindow(backup: BackupListing, selection: SelectionRequest): Promise<BackupWindow> {
  const { after, last } = await findSelectionWindow(backup, selection);
  const chains = listRestoreChains(backup).filter(
    (chain) => Math.max(chain.snapshot.index, after) < Math.min(chain.last, last),
  );
  const chain = chains.at(chooseViewedRange(selection));
  if (chain === undefined) return await findStateWindow(backup, undefined);
  return { after: Math.max(chain.snapshot.index, after), last: Math.min(chain.last, last) };
}
