import { join } from 'node:path';
import { requirePresent } from '../../lib/assert.ts';
import type { HeldLock } from '../../raft/storage/lock.ts';
import { replaceNodeFiles } from '../../raft/storage/replace-files.ts';
import { lockDataDirectory } from '../data-directory.ts';
import { type StartupSettings, saveStartupSettings } from '../startup-settings.ts';
import { forgetAddition } from './join-mark.ts';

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
    await forgetAddition(disk);
    await beforeMoving?.();
    const { oldDataDir } = await replaceNodeFiles(disk, { type: 'rejoin' });
    return join(directory, requirePresent(oldDataDir, 'the directory for the old data'));
  } finally {
    if (heldLock === undefined) await lock.release();
  }
}
