// Periodic maintenance of a backup: deciding when to take a snapshot, merging small files, deleting leftovers.

import { rm, stat } from 'node:fs/promises';
import { concatBytes } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { sum } from '../../lib/math.ts';
import { HOUR_MS } from '../../lib/time.ts';
import { type BackupListing, buildRestoreChain, type EntriesFile, listBackup, listRestoreChains } from './directory.ts';
import { type EntryBatch, readEntriesFile, returnIfDamagedOrMissing, writeEntriesFile } from './files.ts';

/** Deletion waits this long, so that a tool that is copying the backup gets either a file or its replacement. */
const DELETION_DELAY_MS = HOUR_MS;

/** Small files are merged in groups of up to this many, because a busy cluster produces 200,000 a day. */
const MERGE_FILES_MAX = 256;
/** The uncompressed size at which a merged file is full. */
const MERGE_BYTES_MAX = 16 * 1024 * 1024;
const SMALL_FILE_BYTES = 64 * 1024;

/** These two limit how long a restore takes, because it replays all entries since the last snapshot. */
const SNAPSHOT_AGE_MS_MAX = 24 * HOUR_MS;
const SNAPSHOT_TRIGGER_BYTES_MIN = 64 * 1024 * 1024;

/**
 * Whether the newest snapshot is too old, or the entries after it take more bytes than both the snapshot and a fixed
 * minimum. `keepMs` is the backup's retention period.
 */
export async function isSnapshotDue(dir: string, nowMs: number, keepMs = Number.POSITIVE_INFINITY): Promise<boolean> {
  const backup = await listBackup(dir);
  const newestSnapshot = backup.snapshots.at(-1);
  if (newestSnapshot === undefined) return true;
  const { entriesFiles } = buildRestoreChain(newestSnapshot, backup);
  if (entriesFiles.length === 0) return false;
  const { size, mtimeMs } = await statOrEmpty(newestSnapshot.path);
  if (nowMs - mtimeMs >= Math.min(SNAPSHOT_AGE_MS_MAX, keepMs / 2)) return true;
  return (await sumFileSizes(entriesFiles)) >= Math.max(SNAPSHOT_TRIGGER_BYTES_MIN, size);
}

export async function sumFileSizes(files: readonly { readonly path: string }[]): Promise<number> {
  let bytes = 0;
  for (const { path } of files) bytes += (await statOrEmpty(path)).size;
  return bytes;
}

/** Deletes unfinished files, and small files that have been merged into an intact larger one. */
export async function deleteLeftovers(dir: string, nowMs: number): Promise<void> {
  const backup = await listBackup(dir);
  for (const path of backup.temporaryPaths)
    if (await isOlderThan(path, nowMs - DELETION_DELAY_MS)) await rm(path, { force: true });
  await deleteSupersededFiles(backup, nowMs - DELETION_DELAY_MS);
}

export async function mergeSmallFiles(dir: string): Promise<void> {
  for (const { entriesFiles } of listRestoreChains(await listBackup(dir)))
    await mergeConsecutiveSmallFiles(dir, entriesFiles);
}

/** Deletes each entries file whose range is covered by an intact file older than `cutoffAtMs`. */
async function deleteSupersededFiles({ entriesFiles }: BackupListing, cutoffAtMs: number): Promise<void> {
  let coveringFile: EntriesFile | undefined;
  let canDelete: boolean | undefined;
  for (const file of entriesFiles.toSorted((a, b) => a.first - b.first || b.last - a.last)) {
    if (coveringFile === undefined || file.last > coveringFile.last) [coveringFile, canDelete] = [file, undefined];
    else {
      canDelete ??= (await isOlderThan(coveringFile.path, cutoffAtMs)) && (await isIntact(coveringFile));
      if (canDelete) await rm(file.path, { force: true });
    }
  }
}

async function isIntact(file: EntriesFile): Promise<boolean> {
  return !((await readEntriesFile(file).catch(returnIfDamagedOrMissing)) instanceof RaftError);
}

/** Merges groups of consecutive small files. A trailing group that is not full yet stays unmerged. */
async function mergeConsecutiveSmallFiles(dir: string, files: readonly EntriesFile[]): Promise<void> {
  const group: EntriesFile[] = [];
  const flush = async (): Promise<void> => {
    const smallFiles = group.splice(0);
    if (smallFiles.length > 1) await mergeFiles(dir, smallFiles).catch(returnIfDamagedOrMissing);
  };
  for (const file of files) {
    const isSmall = !file.isMerged && (await statOrEmpty(file.path)).size < SMALL_FILE_BYTES;
    // A large file or a gap ends the current group.
    if (!isSmall || file.first !== (group.at(-1)?.last ?? 0) + 1) await flush();
    if (isSmall) group.push(file);
    if (group.length === MERGE_FILES_MAX) await flush();
  }
}

async function mergeFiles(dir: string, files: readonly EntriesFile[]): Promise<void> {
  let batches: EntryBatch[] = [];
  for (const file of files) {
    const lastBatch = await readEntriesFile(file);
    batches.push(lastBatch);
    const frames = batches.map((batch) => batch.frames);
    if (file !== files.at(-1) && sum(frames.map(({ length }) => length)) < MERGE_BYTES_MAX) continue;
    // `after` is the log position just before a batch, so the merged file takes it from the first batch.
    const { after } = batches[0] ?? lastBatch;
    await writeEntriesFile(
      dir,
      { ...lastBatch, after, entries: batches.flatMap(({ entries }) => entries), frames: concatBytes(frames) },
      { isMerged: true },
    );
    batches = [];
  }
}

async function isOlderThan(path: string, cutoffAtMs: number): Promise<boolean> {
  return (await statOrEmpty(path)).mtimeMs <= cutoffAtMs;
}

/** Returns a file's size and modification time. A missing file counts as empty and new. */
export function statOrEmpty(path: string): Promise<{ readonly size: number; readonly mtimeMs: number }> {
  return stat(path).catch(() => ({ size: 0, mtimeMs: Number.POSITIVE_INFINITY }));
}
