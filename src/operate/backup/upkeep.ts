import { rm, stat } from 'node:fs/promises';
import { concatBytes } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { sum } from '../../lib/sum.ts';
import { HOUR_MS } from '../../lib/time.ts';
import { type Backup, type EntriesFile, readBackup, spanFrom, spansOf } from './directory.ts';
import { catchLoss, type Entries, readEntries, writeEntries } from './files.ts';

/** A file that another one replaces stays this long. So a copy of the directory that takes less time has one of them. */
const REPLACED_MS = HOUR_MS;

/** A busy cluster leaves 200,000 files a day. Small ones are merged when there are this many, or this many bytes of frames. */
const MERGED_FILES = 256;
const MERGED_BYTES = 16 * 1024 * 1024;
const SMALL_FILE_BYTES = 64 * 1024;

/** A restore replays everything since the last snapshot. A new one is due after this time, or this many bytes of files. */
const SNAPSHOT_AGE_MS = 24 * HOUR_MS;
const SNAPSHOT_LOG_BYTES_MIN = 64 * 1024 * 1024;

/** By the age of the newest snapshot, and by the size of the entries after it. */
export async function isSnapshotDue(
  dir: string,
  nowMs: number,
  keepMs = Number.POSITIVE_INFINITY,
): Promise<boolean> {
  const backup = await readBackup(dir);
  const newest = backup.snapshots.at(-1);
  if (newest === undefined) return true;
  const { files } = spanFrom(newest, backup);
  if (files.length === 0) return false;
  const { size, mtimeMs } = await statOf(newest.path);
  if (nowMs - mtimeMs >= Math.min(SNAPSHOT_AGE_MS, keepMs / 2)) return true;
  return (await bytesOf(files)) >= Math.max(SNAPSHOT_LOG_BYTES_MIN, size);
}

export async function bytesOf(files: readonly { readonly path: string }[]): Promise<number> {
  const sizes: number[] = [];
  for (const { path } of files) sizes.push((await statOf(path)).size);
  return sum(sizes);
}

/** Deletes unfinished files, and small ones that were merged. It reads a file before it deletes what that one replaces. */
export async function deleteLeftovers(dir: string, nowMs: number): Promise<void> {
  const backup = await readBackup(dir);
  for (const path of backup.unfinished)
    if (await isOlder(path, nowMs - REPLACED_MS)) await rm(path, { force: true });
  await deleteMerged(backup, nowMs - REPLACED_MS);
}

export async function mergeSmallFiles(dir: string): Promise<void> {
  for (const { files } of spansOf(await readBackup(dir))) await mergeSmall(dir, files);
}

async function deleteMerged({ entries }: Backup, timeMs: number): Promise<void> {
  let merged: EntriesFile | undefined;
  let isSettled: boolean | undefined;
  for (const file of entries.toSorted((a, b) => a.first - b.first || b.last - a.last)) {
    if (merged === undefined || file.last > merged.last) [merged, isSettled] = [file, undefined];
    else {
      isSettled ??= (await isOlder(merged.path, timeMs)) && (await isWhole(readEntries(merged)));
      if (isSettled) await rm(file.path, { force: true });
    }
  }
}

async function mergeSmall(dir: string, files: readonly EntriesFile[]): Promise<void> {
  const run: EntriesFile[] = [];
  const flush = async (): Promise<void> => {
    const small = run.splice(0);
    if (small.length > 1) await merge(dir, small).catch(catchLoss);
  };
  for (const file of files) {
    const isSmall = !file.isMerged && (await statOf(file.path)).size < SMALL_FILE_BYTES;
    // This run cannot grow any more.
    if (!isSmall || file.first !== (run.at(-1)?.last ?? 0) + 1) await flush();
    if (isSmall) run.push(file);
    if (run.length === MERGED_FILES) await flush();
  }
}

async function merge(dir: string, files: readonly EntriesFile[]): Promise<void> {
  let parts: Entries[] = [];
  for (const file of files) {
    const last = await readEntries(file);
    parts.push(last);
    const frames = parts.map((part) => part.frames);
    if (file !== files.at(-1) && sum(frames.map(({ length }) => length)) < MERGED_BYTES) continue;
    const { after } = parts[0] ?? last;
    await writeEntries(
      dir,
      { ...last, after, entries: parts.flatMap(({ entries }) => entries), frames: concatBytes(frames) },
      { isMerged: true },
    );
    parts = [];
  }
}

async function isWhole(reading: Promise<unknown>): Promise<boolean> {
  return !((await reading.catch(catchLoss)) instanceof RaftError);
}

async function isOlder(path: string, timeMs: number): Promise<boolean> {
  return (await statOf(path)).mtimeMs <= timeMs;
}

/** A file that is gone counts as empty and new. */
export function statOf(path: string): Promise<{ readonly size: number; readonly mtimeMs: number }> {
  return stat(path).catch(() => ({ size: 0, mtimeMs: Number.POSITIVE_INFINITY }));
}
