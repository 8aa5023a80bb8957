// Finds an entry again after a compaction, a truncation or a repair has renumbered the rows.

import type { RowNavigation } from '../../../inspect/log/index/row-index.ts';

export interface Bookmark {
  readonly unfilteredRow: number;
  /** For damage, the index that follows the preceding entry. */
  readonly index: bigint;
  /** Undefined for damage, and for a row of several logs. */
  readonly term?: bigint | undefined;
  readonly isDamage: boolean;
}

export function createBookmark(row: number, log: RowNavigation): Bookmark | undefined {
  if (row < 0 || row >= log.rowCount) return undefined;
  const unfilteredRow = log.toUnfilteredRow(row);
  const entry = getEntry(row, log);
  const index = entry?.index ?? (getEntry(row - 1, log)?.index ?? 0n) + 1n;
  return { unfilteredRow, index, term: entry?.term, isDamage: entry === undefined };
}

export function isBookmarked(row: number, bookmark: Bookmark | undefined, log: RowNavigation): boolean {
  const now = createBookmark(row, log);
  if (now === undefined || now.isDamage !== bookmark?.isDamage) return false;
  return now.isDamage
    ? now.unfilteredRow === bookmark.unfilteredRow
    : now.index === bookmark.index && now.term === bookmark.term;
}

/** Returns the bookmarked row, or else the nearest one and what became of the entry. */
export function findBookmark(
  bookmark: Bookmark,
  log: RowNavigation,
): { readonly row: number; readonly loss?: 'replaced' | 'gone' } {
  const { unfilteredRow, index, term, isDamage } = bookmark;
  const oldRow = log.fromUnfilteredRow(unfilteredRow);
  if (isBookmarked(oldRow, bookmark, log)) return { row: oldRow };
  const { row, isExact } = log.findRowByIndex(index) ?? { row: 0, isExact: false };
  if (!isExact) return { row, loss: 'gone' };
  // A foreign log keeps overwritten entries, before those that replaced them.
  for (let earlier = row; ; earlier--) {
    const entry = getEntry(earlier, log);
    if (entry === undefined || entry.index < index) return { row, loss: 'replaced' };
    if (entry.index === index && (isDamage || entry.term === term)) return { row: earlier };
  }
}

function getEntry(row: number, log: RowNavigation): Pick<Bookmark, 'index' | 'term'> | undefined {
  const found = row < 0 ? undefined : log.getRow(row);
  return found?.type === 'entry' ? found : undefined;
}
