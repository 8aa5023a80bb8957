import { RaftError } from '../../lib/errors.ts';
import { systemCodeOf, unwritable } from '../../lib/fs-errors.ts';
import { writeWhole } from '../../lib/sys/whole-file.ts';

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
    await writeWhole(path, pieces, check === undefined ? {} : { beforeNaming: check });
  } catch (error) {
    if (error instanceof RaftError || systemCodeOf(error) === undefined) throw error;
    throw unwritable(path, error);
  }
}
