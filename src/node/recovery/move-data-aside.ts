import { readdir, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { renameWhenFree } from '../../lib/sys/platform/files.ts';
import {
  CONFLICT_COPY_PREFIX,
  JOINING_FILE,
  LOCK_FILE,
  LOG_DIRECTORY,
  NODE_FILE,
  OLD_DATA_PREFIX,
  SNAPSHOT_DIRECTORY,
  STARTUP_FILE,
} from '../../raft/storage/layout.ts';
import type { HeldLock } from '../../raft/storage/lock.ts';
import { lockDataDirectory } from '../data-directory.ts';
import { type StartupSettings, saveStartupSettings } from '../startup-settings.ts';

export interface MoveAsideOptions {
  /** New startup settings to save in place of the existing ones. */
  readonly startup?: StartupSettings | undefined;
  /** Called after `startup` is saved, and before any file is moved. */
  beforeMoving?(): Promise<unknown>;
  /** The directory lock, if this process already holds it. */
  readonly lock?: HeldLock | undefined;
}

/**
 * Moves a node's data into a numbered subdirectory of its data directory, and returns that path. The startup settings
 * and the lock stay in place. Errors: `already-running`, `not-permitted`, `disk-full`.
 */
export async function moveDataAside(
  directory: string,
  id: string,
  { startup, beforeMoving, lock: heldLock }: MoveAsideOptions = {},
): Promise<string> {
  const { disk, lock } = await lockDataDirectory(directory, id, heldLock);
  try {
    if (startup !== undefined) await saveStartupSettings(disk, startup);
    await beforeMoving?.();
    const names = await readdir(directory);
    const oldDataDir = join(directory, `${OLD_DATA_PREFIX}${(listOldDataNumbers(names)[0] ?? 0) + 1}`);
    await disk.mkdir(basename(oldDataDir));
    const namesToMove = names.filter((name) => !UNMOVED_PREFIXES.some((prefix) => name.startsWith(prefix)));
    // Move `node.json` first and the log last. A crash then leaves a log without `node.json`, which counts as damage.
    for (const name of namesToMove.toSorted((a, b) => getMoveOrder(a) - getMoveOrder(b)))
      await renameWhenFree(join(directory, name), join(oldDataDir, name));
    await deleteOldestData(directory);
    return oldDataDir;
  } finally {
    if (heldLock === undefined) await lock.release();
  }
}

function getMoveOrder(name: string): number {
  if (name === NODE_FILE) return 0;
  return name === LOG_DIRECTORY ? 2 : 1;
}

/** Newest first. */
function listOldDataNumbers(names: readonly string[]): readonly number[] {
  const pattern = new RegExp(`^${OLD_DATA_PREFIX}([1-9]\\d*)$`);
  return names
    .flatMap((name) => pattern.exec(name)?.[1] ?? [])
    .map(Number)
    .sort((a, b) => b - a);
}

/** Unfinished joins are counted apart, so that no number of attempts displaces the data of a member. */
const OLD_DATA_DIRS_MAX = { member: 3, attempt: 1 };

/** Keeps repeated damage from filling the disk. */
async function deleteOldestData(directory: string): Promise<void> {
  const counts = { member: 0, attempt: 0 };
  for (const number of listOldDataNumbers(await readdir(directory))) {
    const path = join(directory, `${OLD_DATA_PREFIX}${number}`);
    const names = await readdir(path);
    const hasData = [NODE_FILE, LOG_DIRECTORY, SNAPSHOT_DIRECTORY].some((name) => names.includes(name));
    const kind = hasData && !names.includes(JOINING_FILE) ? 'member' : 'attempt';
    if (++counts[kind] > OLD_DATA_DIRS_MAX[kind]) await rm(path, { recursive: true });
  }
}

/** The subdirectory in which `recoverNode` builds the new data. */
export const STAGING_DIRECTORY = 'prepared';

/** `lost+found` belongs to the file system if the data directory is a mount point, and only root may move it. */
const UNMOVED_PREFIXES: readonly string[] = [
  STARTUP_FILE,
  LOCK_FILE,
  OLD_DATA_PREFIX,
  CONFLICT_COPY_PREFIX,
  STAGING_DIRECTORY,
  'lost+found',
];
