import { randomBytes } from 'node:crypto';
import { rmSync, type Stats } from 'node:fs';
import { link, lstat, open, rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { getSystemErrorCode } from '../fs-errors.ts';
import { inheritDirectoryOwner, PRIVATE_FILE_MODE, trySetOwner } from './owner.ts';
import { fsyncDirectory, renameWhenFree, syncFile } from './platform/files.ts';

export interface AtomicWriteOptions {
  /** Whether to replace an existing file, keeping its owner and mode. By default, an existing file causes EEXIST. */
  readonly overwrite?: boolean;
  /** Also applies to a replaced file. By default, a new file is private to its owner. */
  readonly mode?: number;
  /** Called with the temporary path once the file is complete and fsynced. If it throws, the file is discarded. */
  readonly beforeRename?: (temporaryPath: string) => Promise<unknown>;
  /** Returns the final path (same directory) of a file whose name depends on its content. Ignored with `overwrite`. */
  readonly choosePath?: (temporaryPath: string) => Promise<string>;
}

/** A directory fsync fails with these codes on some network file systems, or if the directory is not readable. */
const SYNC_UNSUPPORTED_CODES: ReadonlySet<string | undefined> = new Set(['EINVAL', 'ENOTSUP', 'EACCES']);

/** Writes and fsyncs a temporary file, then renames or links it. An error or a signal removes the temporary file. */
export async function writeFileAtomic(
  path: string,
  chunks: AsyncIterable<string | Uint8Array> | Iterable<string | Uint8Array>,
  { overwrite = false, mode, beforeRename, choosePath }: AtomicWriteOptions = {},
): Promise<void> {
  const existingStats = await (overwrite ? stat(path) : lstat(path)).catch(() => undefined);
  if (existingStats !== undefined && !overwrite) throw createExistsError(path);
  // The name is random so that it does not collide with an existing link or with another command's temporary file.
  const temporaryPath = `${path}.${randomBytes(4).toString('hex')}.new`;
  const removeTemporaryFile = (): void => rmSync(temporaryPath, { force: true });
  // This program's signal handlers call `process.exit`, which skips the `finally` block.
  process.once('exit', removeTemporaryFile);
  try {
    await writeAndSync(temporaryPath, chunks, { existing: existingStats, mode });
    await beforeRename?.(temporaryPath);
    if (overwrite) await renameWhenFree(temporaryPath, path);
    else await linkWithoutReplacing(temporaryPath, (await choosePath?.(temporaryPath)) ?? path);
  } finally {
    process.off('exit', removeTemporaryFile);
    removeTemporaryFile();
  }
  await syncDirectory(dirname(path));
}

async function writeAndSync(
  path: string,
  chunks: AsyncIterable<string | Uint8Array> | Iterable<string | Uint8Array>,
  { existing, mode }: { readonly existing: Stats | undefined; readonly mode: number | undefined },
): Promise<void> {
  const file = await open(path, 'wx', mode ?? PRIVATE_FILE_MODE);
  try {
    await (existing === undefined ? inheritDirectoryOwner(file, path) : trySetOwner(file, existing));
    // Set the mode after the owner, because `chown` can clear mode bits.
    if (existing !== undefined) await file.chmod(mode ?? existing.mode & 0o7777);
    for await (const chunk of chunks) await file.writeFile(chunk);
    await syncFile(file);
  } finally {
    await file.close();
  }
}

/** Error codes from a file system without hard links, as on most USB sticks. */
const NO_HARD_LINK_CODES: ReadonlySet<string | undefined> = new Set(['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS']);

/** Gives the temporary file its final name. Unlike `rename`, fails with EEXIST if `path` exists. */
async function linkWithoutReplacing(temporaryPath: string, path: string): Promise<void> {
  try {
    await link(temporaryPath, path);
  } catch (error) {
    if (!NO_HARD_LINK_CODES.has(getSystemErrorCode(error))) throw error;
    // No hard links: claim the name with an empty file, so that the rename cannot replace another file.
    await (await open(path, 'wx')).close();
    await renameWhenFree(temporaryPath, path).catch(async (cause: unknown) => {
      await rm(path);
      throw cause;
    });
  }
}

export function createExistsError(path: string): Error {
  return Object.assign(new Error(`EEXIST: file already exists, open '${path}'`), { code: 'EEXIST' });
}

/** Fsyncs a directory if possible, so that files created, renamed or removed in it are durable. */
export async function syncDirectory(path: string): Promise<void> {
  try {
    await fsyncDirectory(path);
  } catch (error) {
    if (!SYNC_UNSUPPORTED_CODES.has(getSystemErrorCode(error))) throw error;
  }
}
