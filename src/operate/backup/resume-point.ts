import { requirePresent } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import type { Entry } from '../../raft/model/entry.ts';
import type { SnapshotInfo } from '../../raft/model/snapshot.ts';
import type { BackupListing, BackupSnapshotFile, EntriesFile } from './directory.ts';
import {
  type ClusterLogPosition,
  getEntryTimeMs,
  readAnchor,
  readBackupSnapshotInfo,
  readEntriesFile,
  returnIfDamaged,
} from './files.ts';

/** The last log position in a backup, from which the backup continues. */
export interface ResumePoint extends ClusterLogPosition {
  /**
   * The backup's entries from the last timestamped one on; empty if the backup lacks them. A cluster whose log has the
   * same entries has the same history. The timestamp is the proof: entries without one can match across histories.
   */
  readonly tail: readonly Entry[];
  /** The snapshot at this position. Set only if no file of log entries ends here. */
  readonly snapshot?: SnapshotInfo;
}

/** Returns the entries from the last one that has a timestamp onward, or none if no entry has one. */
export function sliceFromLastTimestamp(entries: readonly Entry[]): readonly Entry[] {
  const start = entries.findLastIndex((entry) => getEntryTimeMs(entry) !== undefined);
  return start < 0 ? [] : entries.slice(start);
}

/** Returns the resume point after appending `entries`, which must not be empty. */
export function advanceResumePoint({ clusterId, tail }: ResumePoint, entries: readonly Entry[]): ResumePoint {
  const { index, term } = requirePresent(entries.at(-1), 'the last entry');
  return { clusterId, index, term, tail: sliceFromLastTimestamp([...tail, ...entries]) };
}

/** Reads the resume point at `index`, at which a snapshot or a file of entries must end. Throws `damaged`. */
export async function readResumePoint(backup: BackupListing, index: number): Promise<ResumePoint> {
  const file = backup.entriesFiles.findLast(({ last }) => last === index);
  if (file === undefined) {
    const snapshotFile = requirePresent(
      backup.snapshots.findLast((each) => each.index === index),
      'a snapshot at the end',
    );
    const snapshot = await readBackupSnapshotInfo(snapshotFile).catch(rethrowWithRemovalAdvice(snapshotFile));
    const { clusterId, term } = snapshot;
    // A snapshot's "anchor" is a separate file that holds its `tail`.
    return { clusterId, index, term, tail: await readAnchor(backup.dir, index), snapshot };
  }
  const { after, entries } = await readEntriesFile(file).catch(rethrowWithRemovalAdvice(file));
  const resumePoint = advanceResumePoint({ ...after, tail: [] }, entries);
  if (resumePoint.tail.length > 0) return resumePoint;
  // No entry in this file has a timestamp, so the tail starts in an earlier file.
  const hasPreviousFile =
    backup.entriesFiles.some(({ last }) => last === after.index) ||
    backup.snapshots.some((snapshot) => snapshot.index === after.index);
  return hasPreviousFile ? advanceResumePoint(await readResumePoint(backup, after.index), entries) : resumePoint;
}

/**
 * Whether a snapshot can be the state right after `tail`. A snapshot records the latest timestamp of its entries, so
 * a tail with a later timestamp is from another history, for example one written after a rollback. True for an empty
 * tail.
 */
export function canTailPrecedeSnapshot(tail: readonly Entry[], { term, timeMs }: SnapshotInfo): boolean {
  const [timestampedEntry, last] = [tail[0], tail.at(-1)];
  if (timestampedEntry === undefined || last === undefined) return true;
  return last.term === term && (getEntryTimeMs(timestampedEntry) ?? 0) <= (timeMs ?? 0);
}

function rethrowWithRemovalAdvice(file: EntriesFile | BackupSnapshotFile): (error: unknown) => never {
  return (error) => {
    const path = quoteShellArg(file.path);
    throw new RaftError('damaged', returnIfDamaged(error).message, {
      suggestions: [`mv ${path} ${path}.damaged   # then start the backup again`],
    });
  };
}
