import { rm } from 'node:fs/promises';
import { RaftError } from '../../lib/errors.ts';
import { syncDirectory } from '../../lib/sys/atomic-write.ts';
import { renameWhenFree } from '../../lib/sys/platform/files.ts';
import type { MachineType } from '../../machines/machine-type.ts';
import {
  type BackupListing,
  type BackupSnapshotFile,
  buildRestoreChain,
  getStartMarkerPath,
  listBackup,
} from './directory.ts';
import type { BackupReporter } from './events.ts';
import {
  getEntryTimeMs,
  readAnchor,
  readBackupSnapshotInfo,
  readEntriesHeader,
  returnIfDamagedOrMissing,
  writeMarker,
} from './files.ts';
import { statOrEmpty, sumFileSizes } from './maintenance.ts';
import { findRestoreProblem } from './state-at.ts';

/** A file's age and the age of its entries may differ by this much before the clocks are reported to disagree. */
const CLOCK_SKEW_TOLERANCE_MS = 60_000;

/** The current Unix time in milliseconds, on two clocks. */
export interface ClockReadings {
  /** This host's time, to compare with file times. */
  readonly localNowMs: number;
  /** The cluster's time, to compare with entry timestamps. NaN if unknown, in which case nothing expires. */
  readonly clusterNowMs: number;
}

/** Deletes old files once both their file times and entry timestamps have expired: either clock can be wrong. */
export class Retention {
  readonly #dir: string;
  readonly #keepMs: number;
  readonly #report: BackupReporter;
  /** Index of the newest snapshot for which a clock disagreement was reported. */
  #skewReportedIndex = 0;

  constructor(dir: string, keepMs: number, report: BackupReporter) {
    this.#dir = dir;
    this.#keepMs = keepMs;
    this.#report = report;
  }

  /** Deletes everything before the newest expired snapshot that can be restored. */
  async prune(clocks: ClockReadings, machine?: MachineType): Promise<void> {
    const backup = await listBackup(this.#dir);
    for (const baseSnapshot of backup.snapshots.toReversed()) {
      const expiredFiles = findFilesBefore(backup, baseSnapshot);
      if (expiredFiles.length === 0) return;
      const snapshotTimeMs = await readSnapshotTime(backup, baseSnapshot);
      if (snapshotTimeMs === null || !(await this.#isExpired(baseSnapshot, snapshotTimeMs, clocks))) continue;
      if (await this.#hasRecentFile(backup, baseSnapshot, clocks)) continue;
      // Replay the entry after the snapshot, if any, to prove that the snapshot matches the entries that are retained.
      const nextIndex = Math.min(baseSnapshot.index + 1, buildRestoreChain(baseSnapshot, backup).last);
      if ((await findRestoreProblem(backup, baseSnapshot, nextIndex, machine)) !== undefined) continue;
      const bytes = await sumFileSizes(expiredFiles);
      // The start marker names the oldest required snapshot. Move it first, or a crash here would look like data loss.
      await moveStartMarker(backup, baseSnapshot.index);
      for (const { path } of expiredFiles) await rm(path, { force: true });
      this.#report({
        type: 'deleted',
        index: baseSnapshot.index,
        timeMs: snapshotTimeMs,
        files: expiredFiles.length,
        bytes,
      });
      return;
    }
  }

  /** Whether both a snapshot's file time and its timestamp have expired. Reports a `kept` event if only one has. */
  async #isExpired(
    { path, index }: BackupSnapshotFile,
    snapshotTimeMs: number,
    { localNowMs, clusterNowMs }: ClockReadings,
  ): Promise<boolean> {
    const fileAgeMs = Math.max(0, Math.round(localNowMs - (await statOrEmpty(path)).mtimeMs));
    // Use the earlier clock, so that a forward jump of just one clock cannot make the entry look expired.
    const entryAgeMs = Math.max(0, Math.min(clusterNowMs, localNowMs) - snapshotTimeMs);
    const [minAgeMs, maxAgeMs] = [Math.min(fileAgeMs, entryAgeMs), Math.max(fileAgeMs, entryAgeMs)];
    if (minAgeMs >= this.#keepMs) return true;
    if (maxAgeMs >= this.#keepMs && maxAgeMs - minAgeMs > CLOCK_SKEW_TOLERANCE_MS && index > this.#skewReportedIndex) {
      this.#skewReportedIndex = index;
      this.#report({ type: 'kept', index, fileAgeMs, entryAgeMs });
    }
    return false;
  }

  /**
   * Whether any file before `baseSnapshot` is still within the retention period. This catches a `baseSnapshot` that
   * only looks expired: if the backup runs on the leader's host and that host's clock was behind for a while, the
   * file time and the entry timestamp are both too old.
   */
  async #hasRecentFile(
    backup: BackupListing,
    baseSnapshot: BackupSnapshotFile,
    { localNowMs }: ClockReadings,
  ): Promise<boolean> {
    const isRecent = (timeMs: number) => localNowMs - timeMs < this.#keepMs;
    for (const file of backup.snapshots) {
      if (file.index >= baseSnapshot.index || !isRecent((await statOrEmpty(file.path)).mtimeMs)) continue;
      if (isRecent((await readSnapshotTime(backup, file)) ?? 0)) return true;
    }
    for (const file of backup.entriesFiles) {
      if (file.last > baseSnapshot.index || !isRecent((await statOrEmpty(file.path)).mtimeMs)) continue;
      // Merging old files creates a recent file with old entries. So also check the latest entry's time, `timesMs[1]`.
      const header = await readEntriesHeader(file).catch(returnIfDamagedOrMissing);
      if (!(header instanceof RaftError) && isRecent(header.timesMs?.[1] ?? 0)) return true;
    }
    return false;
  }
}

function findFilesBefore(
  { snapshots, anchors, startMarkers, entriesFiles, gaps }: BackupListing,
  baseSnapshot: BackupSnapshotFile,
): readonly { readonly path: string }[] {
  return [
    // Skip the last start marker (the file that names the oldest required snapshot): `moveStartMarker` renames it.
    ...[...snapshots, ...anchors, ...startMarkers.slice(0, -1)].filter(({ index }) => index < baseSnapshot.index),
    ...[...entriesFiles, ...gaps].filter(({ last }) => last <= baseSnapshot.index),
  ];
}

/**
 * Returns a snapshot's time, or null if unknown. Prefers the timestamp in its anchor (the saved copy of its last
 * entries). The snapshot itself records the highest timestamp so far, which is too high if any earlier leader's clock
 * was ahead.
 */
async function readSnapshotTime({ dir }: BackupListing, snapshot: BackupSnapshotFile): Promise<number | null> {
  const [timestampedEntry] = await readAnchor(dir, snapshot.index);
  if (timestampedEntry !== undefined) return getEntryTimeMs(timestampedEntry) ?? null;
  const info = await readBackupSnapshotInfo(snapshot).catch(returnIfDamagedOrMissing);
  return info instanceof RaftError ? null : info.timeMs;
}

/** Prefers a rename, because a full disk may have no room even for an empty file. */
async function moveStartMarker({ dir, startMarkers }: BackupListing, index: number): Promise<void> {
  const [marker, path] = [startMarkers.at(-1), getStartMarkerPath(dir, index)];
  if (marker === undefined) return await writeMarker(path);
  if (marker.index < index) await renameWhenFree(marker.path, path).catch(() => writeMarker(path));
  await syncDirectory(dir);
}
