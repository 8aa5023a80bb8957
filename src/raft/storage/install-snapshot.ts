// Replaces the log on disk with a leader's snapshot, safely across crashes. The snapshot file's suffix records the
// progress: `.incoming` (partial), `.received` (complete), `.installing` (the log is being replaced), `.snapshot`.
// A snapshot that this node is still writing from its own state ends in `.new`.

import { type LogIndex, logIndex } from '../model/brands.ts';
import type { Disk } from './disk.ts';
import {
  getInstallingSnapshotPath,
  getReceivedSnapshotPath,
  getSnapshotPath,
  LOG_DIRECTORY,
  parseInstallingName,
  parseSegmentName,
  SNAPSHOT_DIRECTORY,
} from './layout.ts';
import { OpenSegment, type SegmentLimits } from './open-segment.ts';
import { findFate } from './own-files.ts';

const UNFINISHED_NAME_PATTERN = /\.(new|incoming|received)$/;

/**
 * Replaces the log with a received snapshot, and returns the segment of the new, empty log. The rename to
 * `.installing` is the point of no return: after a crash, the next start finishes the installation.
 */
export async function installReceivedSnapshot(
  disk: Disk,
  index: LogIndex,
  limits: SegmentLimits,
): Promise<OpenSegment> {
  await disk.rename(getReceivedSnapshotPath(index), getInstallingSnapshotPath(index));
  await disk.fsyncDir(SNAPSHOT_DIRECTORY);
  return await replaceLog(disk, index, limits);
}

/**
 * Completes an installation that a crash interrupted. The caller has synced the snapshot directory: if a power loss
 * undid a killed process's rename, the log would be replaced twice.
 */
export async function resumeSnapshotInstall(disk: Disk, limits: SegmentLimits): Promise<void> {
  for (const name of await disk.list(SNAPSHOT_DIRECTORY)) {
    const installingIndex = parseInstallingName(name);
    if (installingIndex !== undefined) await (await replaceLog(disk, installingIndex, limits)).close();
  }
}

export async function deleteUnfinishedSnapshots(disk: Disk): Promise<void> {
  for (const name of await disk.list(SNAPSHOT_DIRECTORY))
    if (UNFINISHED_NAME_PATTERN.test(name) && findFate(`${SNAPSHOT_DIRECTORY}/${name}`) !== undefined)
      await disk.unlink(`${SNAPSHOT_DIRECTORY}/${name}`);
}

/** Deletes all segments, starts an empty log after `index`, and gives the snapshot its final name. */
async function replaceLog(disk: Disk, index: LogIndex, limits: SegmentLimits): Promise<OpenSegment> {
  for (const name of await disk.list(LOG_DIRECTORY))
    if (parseSegmentName(name) !== undefined) await disk.unlink(`${LOG_DIRECTORY}/${name}`);
  const openSegment = await OpenSegment.create(disk, logIndex(index + 1), limits);
  await disk.rename(getInstallingSnapshotPath(index), getSnapshotPath(index));
  await disk.fsyncDir(SNAPSHOT_DIRECTORY);
  return openSegment;
}
