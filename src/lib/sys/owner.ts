import { constants, type Stats } from 'node:fs';
import { type FileHandle, mkdir, open, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { systemCodeOf } from '../fs-errors.ts';

export type Owner = Pick<Stats, 'uid' | 'gid'>;

/**
 * Gives a new file to the owner of its directory, if root has made it. Otherwise the service that the directory belongs to
 * could not read it.
 */
export async function giveToDirectory(file: FileHandle, path: string): Promise<void> {
  if (process.geteuid?.() === 0) await giveTo(file, await stat(dirname(path)));
}

/**
 * Changes the owner if that is allowed. Some file systems have no owners, and root may not change them on others: the
 * file then stays with the user who created it.
 */
export async function giveTo(file: FileHandle, { uid, gid }: Owner): Promise<void> {
  const own = await file.stat();
  if (own.uid !== uid || own.gid !== gid) await file.chown(uid, gid).catch(() => {});
}

/** Whether new files in a directory have to be given to its owner. */
export async function isForeign(directory: string): Promise<boolean> {
  if (process.geteuid?.() !== 0) return false;
  const { uid, gid } = await stat(directory);
  return uid !== 0 || gid !== process.getegid?.();
}

/** Creates an empty file for the owner of its directory, if root needs that. Errors are left to the caller's `open`. */
export async function createForOwner(path: string): Promise<void> {
  if (process.geteuid?.() !== 0) return;
  const file = await open(path, 'wx').catch(() => undefined);
  if (file === undefined) return;
  try {
    await giveToDirectory(file, path);
  } finally {
    await file.close();
  }
}

/** Creates a directory like `mkdir`, and gives it to the owner of its parent. */
export async function makeDirectory(path: string): Promise<void> {
  await mkdir(path);
  if (process.geteuid?.() !== 0) return;
  // By its path, whoever owns the parent could put another file into its place.
  const directory = await open(path, constants.O_DIRECTORY | constants.O_NOFOLLOW);
  try {
    await giveToDirectory(directory, path);
  } finally {
    await directory.close();
  }
}

/**
 * Creates a directory and its missing parents, and returns the topmost one that it has created. Node's recursive `mkdir`
 * never returns if the kernel reports ENOENT although the parent exists, as below /proc.
 */
export async function makeDirectories(path: string): Promise<string | undefined> {
  try {
    await makeDirectory(path);
    return path;
  } catch (error) {
    const code = systemCodeOf(error);
    if (code === 'EEXIST' && (await stat(path)).isDirectory()) return undefined;
    if (code !== 'ENOENT' || dirname(path) === path) throw error;
  }
  const first = await makeDirectories(dirname(path));
  await makeDirectory(path);
  return first ?? path;
}
