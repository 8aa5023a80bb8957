import { rm, stat } from 'node:fs/promises';
import { concatBytes } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { sum } from '../../lib/sum.ts';
import {
  type Backup,
  type EntriesFile,
  lastIndexOf,
  readBackup,
  type Span,
  spanFrom,
  spansOf,
  startPath,
} from './directory.ts';
import { damageOf, type Entries, readEntries, readSnapshotInfo, writeEntries, writeMarker } from './files.ts';

const HOUR_MS = 3_600_000;

/** A file that another one replaces stays this long. So a copy of the directory that takes less time has one of them. */
const REPLACED_MS = HOUR_MS;

/** A busy cluster leaves 200,000 files a day. Small ones are merged when there are this many, or this many bytes of frames. */
const MERGED_FILES = 256;
const MERGED_BYTES = 16 * 1024 * 1024;
const SMALL_FILE_BYTES = 64 * 1024;

/** A restore replays everything since the last snapshot. A new one is due after this time, or this many bytes of files. */
const SNAPSHOT_AGE_MS = 24 * HOUR_MS;
const SNAPSHOT_LOG_BYTES_MIN = 64 * 1024 * 1024;

export interface UpkeepOptions {
  /** See `FollowOptions`. */
  readonly keepMs: number | undefined;
  /** Ages are those of the files, because the clock of a leader may be wrong. */
  readonly nowMs: number;
}

/** Also if the last state cannot be restored. Without `readsFiles`, it notices lost files, but not damaged ones. */
export async function isSnapshotDue(
  dir: string,
  { keepMs = Number.POSITIVE_INFINITY, nowMs }: UpkeepOptions,
  { readsFiles = true } = {},
): Promise<boolean> {
  const backup = await readBackup(dir);
  const newest = backup.snapshots.at(-1);
  if (newest === undefined) return true;
  const span = spanFrom(newest, backup);
  if (span.last < lastIndexOf(backup) || (readsFiles && !(await isIntact(span)))) return true;
  const { files } = span;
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

/** Deletes what is no longer needed, and merges small files. It reads a file before it deletes what that one replaces. */
export async function tidy(dir: string, { keepMs, nowMs }: UpkeepOptions): Promise<void> {
  if (keepMs !== undefined) await deleteBefore(await readBackup(dir), nowMs - keepMs);
  const backup = await readBackup(dir);
  for (const path of backup.unfinished)
    if (await isOlder(path, nowMs - REPLACED_MS)) await rm(path, { force: true });
  await deleteMerged(backup, nowMs - REPLACED_MS);
  for (const { files } of spansOf(backup)) await mergeSmall(dir, files);
}

/** Keeps the last snapshot before a time, and all that follows it. */
async function deleteBefore(
  { dir, snapshots, entries, starts, gaps }: Backup,
  timeMs: number,
): Promise<void> {
  for (const base of snapshots.toReversed()) {
    if (!(await isOlder(base.path, timeMs))) continue;
    const old = [
      ...[...snapshots, ...starts].filter(({ index }) => index < base.index),
      ...[...entries, ...gaps].filter(({ last }) => last <= base.index),
    ];
    if (old.length === 0) return;
    if (!(await isWhole(readSnapshotInfo(base)))) continue;
    // First, so that the deleted files never count as lost.
    await writeMarker(startPath(dir, base.index));
    for (const { path } of old) await rm(path, { force: true });
    return;
  }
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
    if (small.length > 1) await merge(dir, small).catch(damageOf);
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

async function isIntact({ snapshot, files }: Span): Promise<boolean> {
  for (const file of files) if (!(await isWhole(readEntries(file)))) return false;
  return await isWhole(readSnapshotInfo(snapshot));
}

async function isWhole(reading: Promise<unknown>): Promise<boolean> {
  return !((await reading.catch(damageOf)) instanceof RaftError);
}

async function isOlder(path: string, timeMs: number): Promise<boolean> {
  return (await statOf(path)).mtimeMs <= timeMs;
}

/** A file that is gone counts as empty and new. */
function statOf(path: string): Promise<{ readonly size: number; readonly mtimeMs: number }> {
  return stat(path).catch(() => ({ size: 0, mtimeMs: Number.POSITIVE_INFINITY }));
}
