import { requirePresent } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import type { Entry } from '../../raft/model/entry.ts';
import type { SnapshotInfo } from '../../raft/model/snapshot.ts';
import type { Backup, EntriesFile, SnapshotFile } from './directory.ts';
import { damageOf, type Position, readAnchor, readEntries, readSnapshotInfo, timeOfEntry } from './files.ts';

/** Where a backup continues. */
export interface End extends Position {
  /**
   * The entries from the last one with a time up to this position. A log that has the same bytes has the same history,
   * whereas entries without a time can be equal in two histories. Empty if the backup does not have them.
   */
  readonly tail: readonly Entry[];
  /** Set if no file with entries ends here. */
  readonly snapshot?: SnapshotInfo;
}

/** See `End.tail`. */
export function findTail(entries: readonly Entry[]): readonly Entry[] {
  const at = entries.findLastIndex((entry) => timeOfEntry(entry) !== undefined);
  return at < 0 ? [] : entries.slice(at);
}

/** The end after at least one more entry. */
export function extendEnd({ clusterId, tail }: End, entries: readonly Entry[]): End {
  const { index, term } = requirePresent(entries.at(-1), 'the last entry');
  return { clusterId, index, term, tail: findTail([...tail, ...entries]) };
}

/** Reads the end at an index with which a file ends. Errors: `damaged`. */
export async function readEnd(backup: Backup, index: number): Promise<End> {
  const file = backup.entries.findLast(({ last }) => last === index);
  if (file === undefined) {
    const saved = requirePresent(
      backup.snapshots.findLast((each) => each.index === index),
      'a snapshot at the end',
    );
    const snapshot = await readSnapshotInfo(saved).catch(adviseRemoval(saved));
    const { clusterId, term } = snapshot;
    return { clusterId, index, term, tail: await readAnchor(backup.dir, index), snapshot };
  }
  const { after, entries } = await readEntries(file).catch(adviseRemoval(file));
  const end = extendEnd({ ...after, tail: [] }, entries);
  if (end.tail.length > 0) return end;
  const hasPrevious =
    backup.entries.some(({ last }) => last === after.index) ||
    backup.snapshots.some((snapshot) => snapshot.index === after.index);
  return hasPrevious ? extendEnd(await readEnd(backup, after.index), entries) : end;
}

/**
 * Whether a snapshot can be the state after `tail`. It has the latest time of its entries, so an entry that was written
 * after a rollback is later. An empty tail contradicts nothing.
 */
export function canPrecede(tail: readonly Entry[], { term, timeMs }: SnapshotInfo): boolean {
  const [timed, last] = [tail[0], tail.at(-1)];
  if (timed === undefined || last === undefined) return true;
  return last.term === term && (timeOfEntry(timed) ?? 0) <= (timeMs ?? 0);
}

function adviseRemoval(file: EntriesFile | SnapshotFile): (error: unknown) => never {
  return (error) => {
    const path = quoteShellArg(file.path);
    throw new RaftError('damaged', damageOf(error).message, {
      suggestions: [`mv ${path} ${path}.damaged   # then start the backup again`],
    });
  };
}
