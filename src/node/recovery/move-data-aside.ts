import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { makeDirectory } from '../../lib/sys/owner.ts';
import { renameWhenFree } from '../../lib/sys/platform/files.ts';
import { createSystemProcessTable } from '../../raft/processes.ts';
import { LOCK_FILE, LOG_DIRECTORY, NODE_FILE, OLD_DATA_PREFIX } from '../../raft/storage/layout.ts';
import { acquireLock, type HeldLock } from '../../raft/storage/lock.ts';
import { openDataDisk } from '../data-directory.ts';
import { STARTUP_FILE, type StartupSettings, saveStartupSettings } from '../startup-settings.ts';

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
 * and the lock stay in place. Retains the last three such subdirectories. Errors: `already-running`, `not-permitted`,
 * `disk-full`.
 */
export async function moveDataAside(
  directory: string,
  id: string,
  { startup, beforeMoving, lock: heldLock }: MoveAsideOptions = {},
): Promise<string> {
  const disk = await openDataDisk(directory);
  const lock = heldLock ?? (await acquireLock(directory, createSystemProcessTable(), { id }));
  try {
    if (startup !== undefined) await saveStartupSettings(disk, startup);
    await beforeMoving?.();
    const names = await readdir(directory);
    const oldDirNumbers = names.flatMap((name) =>
      name.startsWith(OLD_DATA_PREFIX) ? Number(name.slice(OLD_DATA_PREFIX.length)) : [],
    );
    const lastNumber = Math.max(0, ...oldDirNumbers);
    const oldDataDir = join(directory, `${OLD_DATA_PREFIX}${lastNumber + 1}`);
    await makeDirectory(oldDataDir);
    const namesToMove = names.filter((name) => !UNMOVED_PREFIXES.some((prefix) => name.startsWith(prefix)));
    // Move `node.json` first and the log last. A crash then leaves a log without `node.json`, which counts as damage.
    for (const name of namesToMove.toSorted((a, b) => getMoveOrder(a) - getMoveOrder(b)))
      await renameWhenFree(join(directory, name), join(oldDataDir, name));
    // Delete the oldest copies, so that repeated damage does not fill the disk.
    for (const dirNumber of oldDirNumbers)
      if (dirNumber <= lastNumber + 1 - OLD_DATA_DIRS_MAX)
        await rm(join(directory, `${OLD_DATA_PREFIX}${dirNumber}`), { recursive: true });
    return oldDataDir;
  } finally {
    if (heldLock === undefined) await lock.release();
  }
}

function getMoveOrder(name: string): number {
  if (name === NODE_FILE) return 0;
  return name === LOG_DIRECTORY ? 2 : 1;
}

const OLD_DATA_DIRS_MAX = 3;

/** The subdirectory in which `recoverNode` builds the new data. */
export const STAGING_DIRECTORY = 'prepared';

/** `lost+found` belongs to the file system if the data directory is a mount point, and only root may move it. */
const UNMOVED_PREFIXES: readonly string[] = [STARTUP_FILE, LOCK_FILE, OLD_DATA_PREFIX, STAGING_DIRECTORY, 'lost+found'];
