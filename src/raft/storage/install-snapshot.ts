import { type LogIndex, logIndex } from '../model/brands.ts';
import type { Disk } from './disk.ts';
import {
  installingPath,
  LOG_DIRECTORY,
  parseInstallingName,
  parseSegmentName,
  receivedPath,
  SNAPSHOT_DIRECTORY,
  snapshotPath,
} from './layout.ts';
import { OpenSegment, type SegmentLimits } from './open-segment.ts';

const UNFINISHED = /\.(new|incoming|received)$/;

/**
 * Replaces the log by a snapshot that has arrived completely. The first rename decides: after it, a node that crashed
 * continues here when it starts. Returns the new, empty log.
 */
export async function installSnapshot(
  disk: Disk,
  index: LogIndex,
  limits: SegmentLimits,
): Promise<OpenSegment> {
  await disk.rename(receivedPath(index), installingPath(index));
  await disk.fsyncDir(SNAPSHOT_DIRECTORY);
  return await replaceLog(disk, index, limits);
}

/** Makes the names of all snapshots durable, and completes an installation that a crash interrupted. */
export async function finishInstallation(disk: Disk, limits: SegmentLimits): Promise<void> {
  const names = await disk.list(SNAPSHOT_DIRECTORY);
  // A killed process may have renamed one without a sync. A power loss would undo that, and the log be replaced once more.
  if (names.length > 0) await disk.fsyncDir(SNAPSHOT_DIRECTORY);
  for (const name of names) {
    const installing = parseInstallingName(name);
    if (installing !== undefined) await (await replaceLog(disk, installing, limits)).close();
  }
}

/** Deletes snapshots that are not whole. */
export async function deleteUnfinishedSnapshots(disk: Disk): Promise<void> {
  for (const name of await disk.list(SNAPSHOT_DIRECTORY))
    if (UNFINISHED.test(name)) await disk.unlink(`${SNAPSHOT_DIRECTORY}/${name}`);
}

async function replaceLog(disk: Disk, index: LogIndex, limits: SegmentLimits): Promise<OpenSegment> {
  for (const name of await disk.list(LOG_DIRECTORY))
    if (parseSegmentName(name) !== undefined) await disk.unlink(`${LOG_DIRECTORY}/${name}`);
  const open = await OpenSegment.create(disk, logIndex(index + 1), limits);
  await disk.rename(installingPath(index), snapshotPath(index));
  await disk.fsyncDir(SNAPSHOT_DIRECTORY);
  return open;
}
