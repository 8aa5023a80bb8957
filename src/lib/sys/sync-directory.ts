import { open } from 'node:fs/promises';
import { getSystemErrorCode } from '../fs-errors.ts';

/**
 * Error codes for a directory that cannot be fsynced: some network file systems do not support it, or the user has
 * only write permission.
 */
const SYNC_UNSUPPORTED_CODES: ReadonlySet<string | undefined> = new Set(['EINVAL', 'ENOTSUP', 'EACCES']);

/** Fsyncs a directory if possible, so that files created, renamed or removed in it are durable. */
export async function syncDirectory(path: string): Promise<void> {
  try {
    const directory = await open(path, 'r');
    try {
      await directory.sync();
    } finally {
      await directory.close();
    }
  } catch (error) {
    if (!SYNC_UNSUPPORTED_CODES.has(getSystemErrorCode(error))) throw error;
  }
}
