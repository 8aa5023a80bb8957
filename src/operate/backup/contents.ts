import { RaftError } from '../../lib/errors.ts';
import { formatUtcTime } from '../../lib/sys/format-time.ts';
import { getSnapshotMachineName } from '../../raft/sessions/session-snapshot.ts';
import {
  type BackupListing,
  getLastBackupIndex,
  listRestoreChains,
  type RestoreChain,
  withoutBackupFile,
} from './directory.ts';
import { readBackupSnapshot, readEntriesHeader, returnIfDamaged } from './files.ts';
import { sumFileSizes } from './maintenance.ts';

export interface RestorePoint {
  readonly index: number;
  /** The time in UTC. Null if unknown. */
  readonly time: string | null;
}

/** The output of `raft backup list --json`. */
export interface BackupContents {
  readonly dir: string;
  /** Null if no snapshot could be read. */
  readonly clusterId: string | null;
  /** The name of the state machine that wrote the snapshots. Null if no snapshot could be read. */
  readonly machine: string | null;
  /** Whether replaying log entries needs a `--machine` that was not given. If so, only snapshots can be restored. */
  readonly needsMachine: boolean;
  /** The ranges of log indexes that can be restored. Entries are missing between consecutive ranges. */
  readonly ranges: readonly { readonly from: RestorePoint; readonly to: RestorePoint }[];
  /** The highest index in any file. If it is past the end of the last range, the entries in between are missing. */
  readonly lastIndex: number;
  /** The log index of each snapshot. */
  readonly snapshots: readonly number[];
  /** The number of files, of both snapshots and log entries. `bytes` is their total size. */
  readonly files: number;
  readonly bytes: number;
}

/** Summarizes what a backup can restore. Reads only the first snapshot and the last file header of each range. */
export async function readBackupContents(backup: BackupListing): Promise<BackupContents> {
  const { dir, snapshots, entriesFiles } = backup;
  const ranges: { from: RestorePoint; to: RestorePoint }[] = [];
  let clusterId: string | null = null;
  let machine: string | null = null;
  // A chain is a snapshot and the files of log entries that follow it without a gap, up to index `last`.
  for (const chain of listRestoreChains(backup)) {
    const snapshot = await readBackupSnapshot(chain.snapshot).catch(returnIfDamaged);
    // Start over without the damaged snapshot: a later one may still restore part of this range.
    if (snapshot instanceof RaftError) return await readBackupContents(withoutBackupFile(backup, chain.snapshot));
    const { info } = snapshot;
    clusterId = info.clusterId;
    machine = getSnapshotMachineName(snapshot);
    ranges.push({
      from: toRestorePoint(info.index, info.timeMs),
      to: toRestorePoint(chain.last, await readLastEntryTime(chain, info.timeMs)),
    });
  }
  const files = [...snapshots, ...entriesFiles];
  return {
    dir,
    clusterId,
    machine,
    needsMachine: machine !== null && machine !== 'kv',
    ranges,
    lastIndex: getLastBackupIndex(backup),
    snapshots: snapshots.map(({ index }) => index),
    files: files.length,
    bytes: await sumFileSizes(files),
  };
}

/** Returns a chain's latest entry timestamp, or `snapshotTimeMs` if no entry has one. Null if a file is damaged. */
async function readLastEntryTime(
  { entriesFiles }: RestoreChain,
  snapshotTimeMs: number | null,
): Promise<number | null> {
  for (const file of entriesFiles.toReversed()) {
    const header = await readEntriesHeader(file).catch(returnIfDamaged);
    if (header instanceof RaftError) return null;
    // `timesMs` holds the earliest and the latest timestamp in the file.
    if (header.timesMs !== null) return header.timesMs[1];
  }
  return snapshotTimeMs;
}

export function toRestorePoint(index: number, timeMs: number | null): RestorePoint {
  return { index, time: timeMs === null ? null : formatUtcTime(timeMs) };
}
