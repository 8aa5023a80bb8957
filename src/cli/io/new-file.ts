import { RaftError } from '../../lib/errors.ts';
import { createWriteError, getSystemErrorCode } from '../../lib/fs-errors.ts';
import { writeFileAtomic } from '../../lib/sys/whole-file.ts';

/**
 * Writes a new file, which gets its name only when it is whole, and `check` has accepted it. It never replaces another one.
 * Errors: `cannot-create`, `disk-full`, `disk-failed`, and those of the pieces and of `check`.
 */
export async function writeNewFile(
  path: string,
  pieces: AsyncIterable<string | Uint8Array> | Iterable<string>,
  check?: (temporary: string) => Promise<void>,
): Promise<void> {
  try {
    await writeFileAtomic(path, pieces, check === undefined ? {} : { beforeRename: check });
  } catch (error) {
    if (error instanceof RaftError || getSystemErrorCode(error) === undefined) throw error;
    throw createWriteError(path, error);
  }
}
