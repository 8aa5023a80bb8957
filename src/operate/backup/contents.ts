import { RaftError } from '../../lib/errors.ts';
import { formatUtcTime } from '../../lib/sys/time-text.ts';
import { type Backup, lastIndexOf, type Span, spansOf } from './directory.ts';
import { damageOf, readHeader, readSnapshotInfo } from './files.ts';
import { bytesOf } from './upkeep.ts';

export interface Moment {
  readonly index: number;
  /** In UTC; null if it is not known. */
  readonly time: string | null;
}

/** What `raft backup list --json` prints. */
export interface BackupContents {
  readonly dir: string;
  /** Null if no snapshot could be read. */
  readonly clusterId: string | null;
  /** What can be restored. Between two ranges, entries are missing. */
  readonly ranges: readonly { readonly from: Moment; readonly to: Moment }[];
  /** The highest index of any file. If it is behind the last range, a file before it is missing. */
  readonly lastIndex: number;
  readonly snapshots: readonly number[];
  readonly files: number;
  readonly bytes: number;
}

/** Reads only the first snapshot and the last header of each range. */
export async function contentsOf(backup: Backup): Promise<BackupContents> {
  const { dir, snapshots, entries } = backup;
  const ranges: { from: Moment; to: Moment }[] = [];
  let clusterId: string | null = null;
  for (const span of spansOf(backup)) {
    const info = await readSnapshotInfo(span.snapshot).catch(damageOf);
    if (info instanceof RaftError)
      return await contentsOf({ ...backup, snapshots: snapshots.filter((file) => file !== span.snapshot) });
    clusterId = info.clusterId;
    ranges.push({
      from: momentOf(info.index, info.timeMs),
      to: momentOf(span.last, await lastTimeIn(span, info.timeMs)),
    });
  }
  const files = [...snapshots, ...entries];
  return {
    dir,
    clusterId,
    ranges,
    lastIndex: lastIndexOf(backup),
    snapshots: snapshots.map(({ index }) => index),
    files: files.length,
    bytes: await bytesOf(files),
  };
}

async function lastTimeIn({ files }: Span, startMs: number | null): Promise<number | null> {
  for (const file of files.toReversed()) {
    const header = await readHeader(file).catch(damageOf);
    if (header instanceof RaftError) return null;
    if (header.timesMs !== null) return header.timesMs[1];
  }
  return startMs;
}

export function momentOf(index: number, timeMs: number | null): Moment {
  return { index, time: timeMs === null ? null : formatUtcTime(timeMs) };
}
