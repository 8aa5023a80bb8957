import { RaftError } from '../../lib/errors.ts';
import { formatUtcTime } from '../../lib/sys/format-time.ts';
import { type Backup, getLastBackupIndex, listRestoreChains, type RestoreChain } from './directory.ts';
import { catchDamage, readBackupSnapshotInfo, readEntriesHeader } from './files.ts';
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
  /** The ranges that can be restored. Entries are missing between consecutive ranges. */
  readonly ranges: readonly { readonly from: RestorePoint; readonly to: RestorePoint }[];
  /** The highest index in any file. If it is past the end of the last range, an earlier file is missing. */
  readonly lastIndex: number;
  readonly snapshots: readonly number[];
  readonly files: number;
  readonly bytes: number;
}

/** Summarizes what a backup can restore. Reads only the first snapshot and the last file header of each range. */
export async function readBackupContents(backup: Backup): Promise<BackupContents> {
  const { dir, snapshots, entries } = backup;
  const ranges: { from: RestorePoint; to: RestorePoint }[] = [];
  let clusterId: string | null = null;
  for (const span of listRestoreChains(backup)) {
    const info = await readBackupSnapshotInfo(span.snapshot).catch(catchDamage);
    if (info instanceof RaftError)
      return await readBackupContents({
        ...backup,
        snapshots: snapshots.filter((file) => file !== span.snapshot),
      });
    clusterId = info.clusterId;
    ranges.push({
      from: toRestorePoint(info.index, info.timeMs),
      to: toRestorePoint(span.last, await readLastEntryTime(span, info.timeMs)),
    });
  }
  const files = [...snapshots, ...entries];
  return {
    dir,
    clusterId,
    ranges,
    lastIndex: getLastBackupIndex(backup),
    snapshots: snapshots.map(({ index }) => index),
    files: files.length,
    bytes: await sumFileSizes(files),
  };
}

async function readLastEntryTime({ files }: RestoreChain, startMs: number | null): Promise<number | null> {
  for (const file of files.toReversed()) {
    const header = await readEntriesHeader(file).catch(catchDamage);
    if (header instanceof RaftError) return null;
    if (header.timesMs !== null) return header.timesMs[1];
  }
  return startMs;
}

export function toRestorePoint(index: number, timeMs: number | null): RestorePoint {
  return { index, time: timeMs === null ? null : formatUtcTime(timeMs) };
}
