import { rename, rm } from 'node:fs/promises';
import { RaftError } from '../../lib/errors.ts';
import { syncDirectory } from '../../lib/sys/sync-directory.ts';
import { type Backup, readBackup, type SnapshotFile, spanFrom, startPath } from './directory.ts';
import type { Report } from './events.ts';
import { catchLoss, readAnchor, readHeader, readSnapshotInfo, timeOfEntry, writeMarker } from './files.ts';
import { findRestoreProblem } from './state-at.ts';
import { bytesOf, statOf } from './upkeep.ts';

/** Two ages that differ by less are not worth a report. In milliseconds. */
const SKEW_MS = 60_000;

/** The present, in milliseconds since 1970. */
export interface Clocks {
  /** On this machine, to compare with the times of files. */
  readonly localMs: number;
  /** In the cluster, to compare with the times in entries. NaN if it is not known: then nothing is old. */
  readonly clusterMs: number;
}

/** Deletes history that both the times of files and the times in entries call old. Either alone can be wrong. */
export class Retention {
  readonly #dir: string;
  readonly #keepMs: number;
  readonly #report: Report;
  /** The highest snapshot about which a disagreement of the clocks was reported. */
  #reportedIndex = 0;

  constructor(dir: string, keepMs: number, report: Report) {
    this.#dir = dir;
    this.#keepMs = keepMs;
    this.#report = report;
  }

  /** Keeps the newest old snapshot that can be restored, and all that follows it. */
  async prune(clocks: Clocks): Promise<void> {
    const backup = await readBackup(this.#dir);
    for (const base of backup.snapshots.toReversed()) {
      const old = findFilesBefore(backup, base);
      if (old.length === 0) return;
      const timeMs = await readTime(backup, base);
      if (timeMs === null || !(await this.#isOld(base, timeMs, clocks))) continue;
      if (await this.#hasRecentFile(backup, base, clocks)) continue;
      // The entry after it shows whether the snapshot belongs to the entries that are kept.
      const next = Math.min(base.index + 1, spanFrom(base, backup).last);
      if ((await findRestoreProblem(backup, base, next)) !== undefined) continue;
      const bytes = await bytesOf(old);
      // First, so that the deleted files never count as lost.
      await moveStart(backup, base.index);
      for (const { path } of old) await rm(path, { force: true });
      this.#report({ type: 'deleted', index: base.index, timeMs, files: old.length, bytes });
      return;
    }
  }

  async #isOld(
    { path, index }: SnapshotFile,
    timeMs: number,
    { localMs, clusterMs }: Clocks,
  ): Promise<boolean> {
    const fileAgeMs = Math.max(0, Math.round(localMs - (await statOf(path)).mtimeMs));
    // With the earlier of both, no clock that jumps forward makes an entry old, whatever the time of the file is.
    const entryAgeMs = Math.max(0, Math.min(clusterMs, localMs) - timeMs);
    const [lowerMs, higherMs] = [Math.min(fileAgeMs, entryAgeMs), Math.max(fileAgeMs, entryAgeMs)];
    if (lowerMs >= this.#keepMs) return true;
    if (higherMs >= this.#keepMs && higherMs - lowerMs > SKEW_MS && index > this.#reportedIndex) {
      this.#reportedIndex = index;
      this.#report({ type: 'kept', index, fileAgeMs, entryAgeMs });
    }
    return false;
  }

  /** If the backup runs on the leader's machine, one clock that was behind for a while makes a snapshot old by both times. */
  async #hasRecentFile(backup: Backup, base: SnapshotFile, { localMs }: Clocks): Promise<boolean> {
    const isRecent = (timeMs: number) => localMs - timeMs < this.#keepMs;
    for (const file of backup.snapshots) {
      if (file.index >= base.index || !isRecent((await statOf(file.path)).mtimeMs)) continue;
      if (isRecent((await readTime(backup, file)) ?? 0)) return true;
    }
    for (const file of backup.entries) {
      if (file.last > base.index || !isRecent((await statOf(file.path)).mtimeMs)) continue;
      // A merged file is younger than its entries.
      const header = await readHeader(file).catch(catchLoss);
      if (!(header instanceof RaftError) && isRecent(header.timesMs?.[1] ?? 0)) return true;
    }
    return false;
  }
}

function findFilesBefore(
  { snapshots, anchors, starts, entries, gaps }: Backup,
  base: SnapshotFile,
): readonly { readonly path: string }[] {
  return [
    // The last start marker is moved, not deleted.
    ...[...snapshots, ...anchors, ...starts.slice(0, -1)].filter(({ index }) => index < base.index),
    ...[...entries, ...gaps].filter(({ last }) => last <= base.index),
  ];
}

/** Prefers the anchor: a snapshot has the highest time of the log, which stays in the future after one wrong clock. */
async function readTime({ dir }: Backup, snapshot: SnapshotFile): Promise<number | null> {
  const [timed] = await readAnchor(dir, snapshot.index);
  if (timed !== undefined) return timeOfEntry(timed) ?? null;
  const info = await readSnapshotInfo(snapshot).catch(catchLoss);
  return info instanceof RaftError ? null : info.timeMs;
}

/** Renames the marker if it can, because a full disk may have no room even for an empty file. */
async function moveStart({ dir, starts }: Backup, index: number): Promise<void> {
  const [start, path] = [starts.at(-1), startPath(dir, index)];
  if (start === undefined) return await writeMarker(path);
  if (start.index < index) await rename(start.path, path).catch(() => writeMarker(path));
  await syncDirectory(dir);
}
