import { requirePresent } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import type { Entry } from '../../raft/model/entry.ts';
import type { SnapshotInfo } from '../../raft/model/snapshot.ts';
import type { Backup, BackupSnapshotFile, EntriesFile } from './directory.ts';
import {
  type ClusterLogPosition,
  catchDamage,
  getEntryTime,
  readAnchor,
  readBackupSnapshotInfo,
  readEntriesFile,
} from './files.ts';

/** The last log position in a backup, from which the backup continues. */
export interface ResumePoint extends ClusterLogPosition {
  /**
   * The entries from the last one with a timestamp up to this position. If a cluster's log has the same bytes there,
   * it has the same history. The timestamp is needed because entries without one can be identical in two different
   * histories. Empty if the backup does not have these entries.
   */
  readonly tail: readonly Entry[];
  /** The snapshot at this position. Set only if no entries file ends here. */
  readonly snapshot?: SnapshotInfo;
}

/**
 * Returns the entries from the last timestamped one on, or none if no entry has a timestamp. See `ResumePoint.tail`.
 */
export function findTail(entries: readonly Entry[]): readonly Entry[] {
  const at = entries.findLastIndex((entry) => getEntryTime(entry) !== undefined);
  return at < 0 ? [] : entries.slice(at);
}

/** Returns the resume point after appending `entries`, which must not be empty. */
export function advanceResumePoint({ clusterId, tail }: ResumePoint, entries: readonly Entry[]): ResumePoint {
  const { index, term } = requirePresent(entries.at(-1), 'the last entry');
  return { clusterId, index, term, tail: findTail([...tail, ...entries]) };
}

/** Reads the resume point at `index`, which must be the last index of some file. Throws `damaged`. */
export async function readResumePoint(backup: Backup, index: number): Promise<ResumePoint> {
  const file = backup.entriesFiles.findLast(({ last }) => last === index);
  if (file === undefined) {
    const snapshotFile = requirePresent(
      backup.snapshots.findLast((each) => each.index === index),
      'a snapshot at the end',
    );
    const snapshot = await readBackupSnapshotInfo(snapshotFile).catch(rethrowWithRemovalAdvice(snapshotFile));
    const { clusterId, term } = snapshot;
    return { clusterId, index, term, tail: await readAnchor(backup.dir, index), snapshot };
  }
  const { after, entries } = await readEntriesFile(file).catch(rethrowWithRemovalAdvice(file));
  const resumePoint = advanceResumePoint({ ...after, tail: [] }, entries);
  if (resumePoint.tail.length > 0) return resumePoint;
  const hasPrevious =
    backup.entriesFiles.some(({ last }) => last === after.index) ||
    backup.snapshots.some((snapshot) => snapshot.index === after.index);
  return hasPrevious ? advanceResumePoint(await readResumePoint(backup, after.index), entries) : resumePoint;
}

/**
 * Whether a snapshot can be the state right after `tail`. A snapshot records the latest timestamp of its entries, so
 * a tail with a later timestamp is from another history, for example one written after a rollback. True for an empty
 * tail.
 */
export function canTailPrecedeSnapshot(tail: readonly Entry[], { term, timeMs }: SnapshotInfo): boolean {
  const [timestamped, last] = [tail[0], tail.at(-1)];
  if (timestamped === undefined || last === undefined) return true;
  return last.term === term && (getEntryTime(timestamped) ?? 0) <= (timeMs ?? 0);
}

function rethrowWithRemovalAdvice(file: EntriesFile | BackupSnapshotFile): (error: unknown) => never {
  return (error) => {
    const path = quoteShellArg(file.path);
    throw new RaftError('damaged', catchDamage(error).message, {
      suggestions: [`mv ${path} ${path}.damaged   # then start the backup again`],
    });
  };
}
