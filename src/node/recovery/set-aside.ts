import { readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { makeDirectory } from '../../lib/sys/owner.ts';
import { createSystemProcessTable } from '../../raft/processes.ts';
import { LOCK_FILE, LOG_DIRECTORY, NODE_FILE } from '../../raft/storage/layout.ts';
import { acquireLock, type HeldLock } from '../../raft/storage/lock.ts';
import { createDisk } from '../data-directory.ts';
import { STARTUP_FILE, type Startup, saveStartup } from '../startup.ts';

export interface SetAsideOptions {
  /** Replaces the saved flags of the node. */
  readonly startup?: Startup | undefined;
  /** Called when they are saved, and nothing has been moved yet. */
  beforeMoving?(): Promise<unknown>;
  /** The lock of the directory, if this process holds it already. */
  readonly lock?: HeldLock | undefined;
}

/**
 * Empties a data directory, so that its node can begin again. Moves the content to a subdirectory, and returns the path of
 * that. The last three of these are kept. Errors: `already-running`, `not-permitted`, `disk-full`.
 */
export async function setDataAside(
  directory: string,
  id: string,
  { startup, beforeMoving, lock: held }: SetAsideOptions = {},
): Promise<string> {
  const disk = await createDisk(directory);
  const lock = held ?? (await acquireLock(directory, createSystemProcessTable(), { id }));
  try {
    if (startup !== undefined) await saveStartup(disk, startup);
    await beforeMoving?.();
    const names = await readdir(directory);
    const numbers = names.flatMap((name) => (name.startsWith(KEPT) ? Number(name.slice(KEPT.length)) : []));
    const last = Math.max(0, ...numbers);
    const kept = join(directory, `${KEPT}${last + 1}`);
    await makeDirectory(kept);
    const moved = names.filter((name) => !STAYS.some((start) => name.startsWith(start)));
    // A log without a `node.json` counts as damaged, wherever this is interrupted.
    for (const name of moved.toSorted((a, b) => orderOf(a) - orderOf(b)))
      await rename(join(directory, name), join(kept, name));
    // A disk that damages data again and again must not become full.
    for (const number of numbers)
      if (number <= last + 1 - KEPT_MAX) await rm(join(directory, `${KEPT}${number}`), { recursive: true });
    return kept;
  } finally {
    if (held === undefined) await lock.release();
  }
}

function orderOf(name: string): number {
  if (name === NODE_FILE) return 0;
  return name === LOG_DIRECTORY ? 2 : 1;
}

const KEPT = 'before-rejoin-';
const KEPT_MAX = 3;

/** What `recoverNode` prepares for the directory. */
export const PREPARED = 'prepared';

const STAYS: readonly string[] = [STARTUP_FILE, LOCK_FILE, KEPT, PREPARED];
