import { requirePresent } from '../../lib/assert.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import type { Decoded } from '../../logfmt/records.ts';
import type { Disk } from './disk.ts';
import { getParentDirectory } from './disk-path.ts';

/** Replaces a file durably and atomically: after a power loss, it has either the old or the new content. */
export async function replaceFile(disk: Disk, path: string, bytes: Uint8Array): Promise<void> {
  const temporaryPath = `${path}.new`;
  const file = requirePresent(await disk.open(temporaryPath, { create: true }), temporaryPath);
  try {
    await file.pwrite(0, bytes);
    // An earlier process may have crashed here and left a longer temporary file.
    if ((await file.size()) > bytes.length) await file.truncate(bytes.length);
    await file.fdatasync();
  } finally {
    await file.close();
  }
  await disk.rename(temporaryPath, path);
  await disk.fsyncDir(getParentDirectory(path));
}

/** Reads a file; undefined if it does not exist. Throws `damaged` if it is longer than `bytesMax`. */
export async function readSmallFile(
  disk: Disk,
  path: string,
  bytesMax: number,
  { isReadOnly = false } = {},
): Promise<Uint8Array | undefined> {
  const file = await disk.open(path, { create: false, isReadOnly });
  if (file === undefined) return undefined;
  try {
    const size = await file.size();
    if (size > bytesMax)
      throw new RaftError('damaged', `${path} is damaged: it has ${size} bytes, and at most ${bytesMax} are valid.`);
    return await file.pread(0, size);
  } finally {
    await file.close();
  }
}

/** Reads and decodes a file, also on a read-only disk. Undefined if it is missing or cannot be decoded. */
export async function readIfIntact<T>(
  disk: Disk,
  path: string,
  decode: (bytes: Uint8Array) => Decoded<T>,
): Promise<T | undefined> {
  const bytes = await readSmallFile(disk, path, SMALL_BODY_BYTES_MAX, { isReadOnly: true }).catch((error: unknown) => {
    if (toRaftError(error).code !== 'damaged') throw error;
  });
  const decoded = bytes === undefined ? undefined : decode(bytes);
  return decoded?.type === 'value' ? decoded.value : undefined;
}
