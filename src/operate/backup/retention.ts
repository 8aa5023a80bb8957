import { rename, rm } from 'node:fs/promises';
import { RaftError } from '../../lib/errors.ts';
import { syncDirectory } from '../../lib/sys/atomic-write.ts';
import {
  type Backup,
  type BackupSnapshotFile,
  buildRestoreChain,
  getStartMarkerPath,
  listBackup,
} from './directory.ts';
import type { BackupReporter } from './events.ts';
import {
  catchDamagedOrMissing,
  getEntryTime,
  readAnchor,
  readBackupSnapshotInfo,
  readEntriesHeader,
  writeMarker,
} from './files.ts';
import { statOrEmpty, sumFileSizes } from './maintenance.ts';
import { findRestoreProblem } from './state-at.ts';

/** A smaller difference between a file's age and its entries' age is not reported. */
const CLOCK_SKEW_TOLERANCE_MS = 60_000;

/** The current Unix time in milliseconds, on two clocks. */
export interface Clocks {
  /** This host's time, to compare with file times. */
  readonly localMs: number;
  /** The cluster's time, to compare with entry timestamps. NaN if unknown, in which case nothing expires. */
  readonly clusterMs: number;
}

/**
 * Deletes history that has expired according to both the file times and the entry timestamps. Either alone can be
 * wrong.
 */
export class Retention {
  readonly #dir: string;
  readonly #keepMs: number;
  readonly #report: BackupReporter;
  /** Index of the newest snapshot for which a clock disagreement was reported. */
  #reportedIndex = 0;

  constructor(dir: string, keepMs: number, report: BackupReporter) {
    this.#dir = dir;
    this.#keepMs = keepMs;
    this.#report = report;
  }

  /** Deletes everything before the newest expired snapshot that can be restored. */
  async prune(clocks: Clocks): Promise<void> {
    const backup = await listBackup(this.#dir);
    for (const baseSnapshot of backup.snapshots.toReversed()) {
      const expiredFiles = findFilesBefore(backup, baseSnapshot);
      if (expiredFiles.length === 0) return;
      const timeMs = await readSnapshotTime(backup, baseSnapshot);
      if (timeMs === null || !(await this.#isExpired(baseSnapshot, timeMs, clocks))) continue;
      if (await this.#hasRecentFile(backup, baseSnapshot, clocks)) continue;
      // Replay one more entry, to prove that the snapshot matches the entries that are retained.
      const nextIndex = Math.min(baseSnapshot.index + 1, buildRestoreChain(baseSnapshot, backup).last);
      if ((await findRestoreProblem(backup, baseSnapshot, nextIndex)) !== undefined) continue;
      const bytes = await sumFileSizes(expiredFiles);
      // The start marker names the oldest snapshot that must exist. Move it first, so that the deleted files are
      // never reported as lost.
      await moveStartMarker(backup, baseSnapshot.index);
      for (const { path } of expiredFiles) await rm(path, { force: true });
      this.#report({ type: 'deleted', index: baseSnapshot.index, timeMs, files: expiredFiles.length, bytes });
      return;
    }
  }

  async #isExpired(
    { path, index }: BackupSnapshotFile,
    timeMs: number,
    { localMs, clusterMs }: Clocks,
  ): Promise<boolean> {
    const fileAgeMs = Math.max(0, Math.round(localMs - (await statOrEmpty(path)).mtimeMs));
    // Use the earlier clock, so that one clock jumping forward cannot expire an entry, whatever the file time is.
    const entryAgeMs = Math.max(0, Math.min(clusterMs, localMs) - timeMs);
    const [lowerMs, higherMs] = [Math.min(fileAgeMs, entryAgeMs), Math.max(fileAgeMs, entryAgeMs)];
    if (lowerMs >= this.#keepMs) return true;
    if (
      higherMs >= this.#keepMs &&
      higherMs - lowerMs > CLOCK_SKEW_TOLERANCE_MS &&
      index > this.#reportedIndex
    ) {
      this.#reportedIndex = index;
      this.#report({ type: 'kept', index, fileAgeMs, entryAgeMs });
    }
    return false;
  }

  /**
   * Whether any file before `baseSnapshot` is still within the retention period. If the backup runs on the leader's
   * host, file times and entry timestamps come from one clock. If that clock was behind for a while, `baseSnapshot`
   * looks expired by both.
   */
  async #hasRecentFile(
    backup: Backup,
    baseSnapshot: BackupSnapshotFile,
    { localMs }: Clocks,
  ): Promise<boolean> {
    const isRecent = (timeMs: number) => localMs - timeMs < this.#keepMs;
    for (const file of backup.snapshots) {
      if (file.index >= baseSnapshot.index || !isRecent((await statOrEmpty(file.path)).mtimeMs)) continue;
      if (isRecent((await readSnapshotTime(backup, file)) ?? 0)) return true;
    }
    for (const file of backup.entriesFiles) {
      if (file.last > baseSnapshot.index || !isRecent((await statOrEmpty(file.path)).mtimeMs)) continue;
      // Check the entry timestamps too, because a merged file is newer than its entries.
      const header = await readEntriesHeader(file).catch(catchDamagedOrMissing);
      if (!(header instanceof RaftError) && isRecent(header.timesMs?.[1] ?? 0)) return true;
    }
    return false;
  }
}

function findFilesBefore(
  { snapshots, anchors, startMarkers, entriesFiles, gaps }: Backup,
  baseSnapshot: BackupSnapshotFile,
): readonly { readonly path: string }[] {
  return [
    // The last start marker is renamed, not deleted.
    ...[...snapshots, ...anchors, ...startMarkers.slice(0, -1)].filter(
      ({ index }) => index < baseSnapshot.index,
    ),
    ...[...entriesFiles, ...gaps].filter(({ last }) => last <= baseSnapshot.index),
  ];
}

/**
 * Returns a snapshot's time, or null if unknown. Prefers its anchor, the saved copy of its last entries: the snapshot
 * itself records the highest timestamp in the log, which stays in the future after a single wrong clock.
 */
async function readSnapshotTime({ dir }: Backup, snapshot: BackupSnapshotFile): Promise<number | null> {
  const [timestamped] = await readAnchor(dir, snapshot.index);
  if (timestamped !== undefined) return getEntryTime(timestamped) ?? null;
  const info = await readBackupSnapshotInfo(snapshot).catch(catchDamagedOrMissing);
  return info instanceof RaftError ? null : info.timeMs;
}

/**
 * Moves the start marker to `index`. Renames it if possible, because a full disk may have no room even for an empty
 * file.
 */
async function moveStartMarker({ dir, startMarkers }: Backup, index: number): Promise<void> {
  const [marker, path] = [startMarkers.at(-1), getStartMarkerPath(dir, index)];
  if (marker === undefined) return await writeMarker(path);
  if (marker.index < index) await rename(marker.path, path).catch(() => writeMarker(path));
  await syncDirectory(dir);
}
