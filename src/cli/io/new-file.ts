import { RaftError } from '../../lib/errors.ts';
import { createWriteError, getSystemErrorCode } from '../../lib/fs-errors.ts';
import { writeFileAtomic } from '../../lib/sys/atomic-write.ts';

/**
 * Writes a new file atomically: it gets its final name only after it is complete and `check` has accepted it. Never
 * replaces an existing file. Errors: `cannot-create`, `disk-full`, `disk-failed`, and any from `chunks` or `check`.
 */
export async function writeNewFile(
  path: string,
  chunks: AsyncIterable<string | Uint8Array> | Iterable<string>,
  check?: (temporaryPath: string) => Promise<void>,
): Promise<void> {
  try {
    await writeFileAtomic(path, chunks, check === undefined ? {} : { beforeRename: check });
  } catch (error) {
    if (error instanceof RaftError || getSystemErrorCode(error) === undefined) throw error;
    throw createWriteError(path, error);
  }
}
