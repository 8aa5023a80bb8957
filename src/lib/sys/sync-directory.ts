import { open } from 'node:fs/promises';
import { systemCodeOf } from '../fs-errors.ts';

/** Why a directory cannot be synced by anybody (some network file systems), or not by a user who may only write to it. */
const CANNOT_SYNC: ReadonlySet<string | undefined> = new Set(['EINVAL', 'ENOTSUP', 'EACCES']);

/** Makes created, renamed and removed files in a directory durable, where that is possible. */
export async function syncDirectory(path: string): Promise<void> {
  try {
    const directory = await open(path, 'r');
    try {
      await directory.sync();
    } finally {
      await directory.close();
    }
  } catch (error) {
    if (!CANNOT_SYNC.has(systemCodeOf(error))) throw error;
  }
}
