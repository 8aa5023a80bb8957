// Who may use a new file: by default only its owner, who is the service user if root works in that user's directory.

import { constants, type Stats } from 'node:fs';
import { type FileHandle, mkdir, open, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { getSystemErrorCode } from '../fs-errors.ts';

export const PRIVATE_FILE_MODE = 0o600;
const PRIVATE_DIRECTORY_MODE = 0o700;
/** Leaves the decision to the umask. */
export const PUBLIC_DIRECTORY_MODE = 0o777;

export type Owner = Pick<Stats, 'uid' | 'gid'>;

/** If running as root, gives a new file the owner of its directory, so that the service user can read it. */
export async function inheritDirectoryOwner(file: FileHandle, path: string): Promise<void> {
  if (process.geteuid?.() === 0) await trySetOwner(file, await stat(dirname(path)));
}

/** Ignores a `chown` error: some file systems have no owners, and on others even root may not change them. */
export async function trySetOwner(file: FileHandle, { uid, gid }: Owner): Promise<void> {
  const current = await file.stat();
  if (current.uid !== uid || current.gid !== gid) await file.chown(uid, gid).catch(() => {});
}

/** Whether this process runs as root and `directory` has another owner, so that new files in it need a `chown`. */
export async function needsOwnerChange(directory: string): Promise<boolean> {
  if (process.geteuid?.() !== 0) return false;
  const { uid, gid } = await stat(directory);
  return uid !== 0 || gid !== process.getegid?.();
}

/** As root, creates an empty file with its directory's owner. Leaves any `open` error to the caller's own `open`. */
export async function precreateFileIfRoot(path: string, mode?: number): Promise<void> {
  if (process.geteuid?.() !== 0) return;
  const file = await open(path, 'wx', mode).catch(() => undefined);
  if (file === undefined) return;
  try {
    await inheritDirectoryOwner(file, path);
  } finally {
    await file.close();
  }
}

/** Creates a directory like `mkdir`. If running as root, gives it the owner of its parent. */
async function makeDirectory(path: string, mode: number): Promise<void> {
  await mkdir(path, mode);
  if (process.geteuid?.() !== 0) return;
  // Change the owner through a descriptor. With a path, the user who owns the parent directory could first replace
  // the new directory with a link to another file.
  const directory = await open(path, constants.O_DIRECTORY | constants.O_NOFOLLOW);
  try {
    await inheritDirectoryOwner(directory, path);
  } finally {
    await directory.close();
  }
}

/** Creates a directory, but none of its parents. Returns false if it existed. */
export async function ensureDirectory(path: string, mode: number = PRIVATE_DIRECTORY_MODE): Promise<boolean> {
  try {
    await makeDirectory(path, mode);
    return true;
  } catch (error) {
    if (getSystemErrorCode(error) === 'EEXIST' && (await stat(path)).isDirectory()) return false;
    throw error;
  }
}

/**
 * Creates a directory and its missing parents. Returns the topmost one created, or undefined if the directory
 * existed. Avoids Node's recursive `mkdir`, which never returns if the kernel reports ENOENT although the parent
 * exists, as on a virtual file system.
 */
export async function makeDirectories(
  path: string,
  mode: number = PRIVATE_DIRECTORY_MODE,
): Promise<string | undefined> {
  try {
    return (await ensureDirectory(path, mode)) ? path : undefined;
  } catch (error) {
    if (getSystemErrorCode(error) !== 'ENOENT' || dirname(path) === path) throw error;
  }
  // As with `mkdir -p -m`, the mode does not apply to parents: other users may get directories of their own in them.
  const topmostCreated = await makeDirectories(dirname(path), PUBLIC_DIRECTORY_MODE);
  await makeDirectory(path, mode);
  return topmostCreated ?? path;
}
