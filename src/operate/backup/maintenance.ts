// Periodic maintenance of a backup directory: deciding when to take a snapshot, merging small files and deleting
// leftovers.

import { rm, stat } from 'node:fs/promises';
import { concatBytes } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { sum } from '../../lib/math.ts';
import { HOUR_MS } from '../../lib/time.ts';
import {
  type Backup,
  buildRestoreChain,
  type EntriesFile,
  listBackup,
  listRestoreChains,
} from './directory.ts';
import { catchDamagedOrMissing, type EntryBatch, readEntriesFile, writeEntriesFile } from './files.ts';

/**
 * How long a superseded file is retained. A copy of the directory that takes less time contains either the file or
 * its replacement.
 */
const DELETION_DELAY_MS = HOUR_MS;

/**
 * A busy cluster produces 200,000 files a day. Small files are merged in groups of up to this many files, or
 * `MERGE_BYTES_MAX` of frames.
 */
const MERGE_FILES_MAX = 256;
const MERGE_BYTES_MAX = 16 * 1024 * 1024;
const SMALL_FILE_BYTES = 64 * 1024;

/**
 * A restore replays everything since the last snapshot, so a new one is due after this time, or after
 * `SNAPSHOT_LOG_BYTES_MIN` of entry files.
 */
const SNAPSHOT_AGE_MS_MAX = 24 * HOUR_MS;
const SNAPSHOT_LOG_BYTES_MIN = 64 * 1024 * 1024;

/** Whether a new snapshot is due, judging by the age of the newest one and the size of the entries after it. */
export async function isSnapshotDue(
  dir: string,
  nowMs: number,
  keepMs = Number.POSITIVE_INFINITY,
): Promise<boolean> {
  const backup = await listBackup(dir);
  const newest = backup.snapshots.at(-1);
  if (newest === undefined) return true;
  const { files } = buildRestoreChain(newest, backup);
  if (files.length === 0) return false;
  const { size, mtimeMs } = await statOrEmpty(newest.path);
  if (nowMs - mtimeMs >= Math.min(SNAPSHOT_AGE_MS_MAX, keepMs / 2)) return true;
  return (await sumFileSizes(files)) >= Math.max(SNAPSHOT_LOG_BYTES_MIN, size);
}

export async function sumFileSizes(files: readonly { readonly path: string }[]): Promise<number> {
  const sizes: number[] = [];
  for (const { path } of files) sizes.push((await statOrEmpty(path)).size);
  return sum(sizes);
}

/**
 * Deletes unfinished files, and small files that have been merged. Verifies a merged file before deleting the files
 * that it replaces.
 */
export async function deleteLeftovers(dir: string, nowMs: number): Promise<void> {
  const backup = await listBackup(dir);
  for (const path of backup.unfinished)
    if (await isOlderThan(path, nowMs - DELETION_DELAY_MS)) await rm(path, { force: true });
  await deleteSupersededFiles(backup, nowMs - DELETION_DELAY_MS);
}

export async function mergeSmallFiles(dir: string): Promise<void> {
  for (const { files } of listRestoreChains(await listBackup(dir))) await mergeSmallRuns(dir, files);
}

async function deleteSupersededFiles({ entries }: Backup, timeMs: number): Promise<void> {
  let merged: EntriesFile | undefined;
  let canDelete: boolean | undefined;
  for (const file of entries.toSorted((a, b) => a.first - b.first || b.last - a.last)) {
    if (merged === undefined || file.last > merged.last) [merged, canDelete] = [file, undefined];
    else {
      canDelete ??= (await isOlderThan(merged.path, timeMs)) && (await isIntact(readEntriesFile(merged)));
      if (canDelete) await rm(file.path, { force: true });
    }
  }
}

async function mergeSmallRuns(dir: string, files: readonly EntriesFile[]): Promise<void> {
  const run: EntriesFile[] = [];
  const flush = async (): Promise<void> => {
    const small = run.splice(0);
    if (small.length > 1) await mergeFiles(dir, small).catch(catchDamagedOrMissing);
  };
  for (const file of files) {
    const isSmall = !file.isMerged && (await statOrEmpty(file.path)).size < SMALL_FILE_BYTES;
    // A large file or a gap ends the current run of small files.
    if (!isSmall || file.first !== (run.at(-1)?.last ?? 0) + 1) await flush();
    if (isSmall) run.push(file);
    if (run.length === MERGE_FILES_MAX) await flush();
  }
}

async function mergeFiles(dir: string, files: readonly EntriesFile[]): Promise<void> {
  let parts: EntryBatch[] = [];
  for (const file of files) {
    const last = await readEntriesFile(file);
    parts.push(last);
    const frames = parts.map((part) => part.frames);
    if (file !== files.at(-1) && sum(frames.map(({ length }) => length)) < MERGE_BYTES_MAX) continue;
    const { after } = parts[0] ?? last;
    await writeEntriesFile(
      dir,
      { ...last, after, entries: parts.flatMap(({ entries }) => entries), frames: concatBytes(frames) },
      { isMerged: true },
    );
    parts = [];
  }
}

async function isIntact(reading: Promise<unknown>): Promise<boolean> {
  return !((await reading.catch(catchDamagedOrMissing)) instanceof RaftError);
}

async function isOlderThan(path: string, timeMs: number): Promise<boolean> {
  return (await statOrEmpty(path)).mtimeMs <= timeMs;
}

/** Returns a file's size and modification time. A missing file counts as empty and new. */
export function statOrEmpty(path: string): Promise<{ readonly size: number; readonly mtimeMs: number }> {
  return stat(path).catch(() => ({ size: 0, mtimeMs: Number.POSITIVE_INFINITY }));
}
