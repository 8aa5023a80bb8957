// How each system makes a change durable, and what it allows while a file is open.

import fs from 'node:fs';
import { readFile, rename, statfs } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import { getSystemErrorCode } from '../../fs-errors.ts';
import { isLinux, isWindows } from './os.ts';

/** Windows reports these for a directory that is not writable, or whose file system cannot flush one. */
const NO_DIRECTORY_FLUSH_CODES: ReadonlySet<string | undefined> = new Set(['EPERM', 'EISDIR', 'EINVAL', 'ENOTSUP']);

/** The types that Linux reports for file systems without a server. */
const LOCAL_FILE_SYSTEMS = { ext: 0xef53, xfs: 0x58465342, btrfs: 0x9123683e, zfs: 0x2fc12fc1, tmpfs: 0x01021994 };

const IN_USE_CODES: ReadonlySet<string | undefined> = new Set(['EPERM', 'EBUSY']);
const IN_USE_TIMEOUT_MS = 5_000;
const IN_USE_POLL_MS = 10;

/**
 * Returns the `open` flags with which a write is durable when it returns, or undefined if it needs an `fdatasync`. On
 * macOS, `O_DSYNC` leaves the data in the drive's cache, and on Windows, Node lacks that flag. There, libuv implements
 * `fdatasync` with `F_FULLFSYNC` and `FlushFileBuffers`.
 */
export function getDurableWriteFlags(): number | undefined {
  return isLinux() ? fs.constants.O_WRONLY | fs.constants.O_DSYNC : undefined;
}

/** Like `file.sync()`, which throws under Yarn's Plug'n'Play. */
export function syncFile(file: { readonly fd: number }): Promise<void> {
  return promisify(fs.fsync)(file.fd);
}

/** Makes the names that were created, renamed or removed in a directory durable. */
export async function fsyncDirectory(path: string): Promise<void> {
  try {
    // Windows flushes only through a writable handle. Other systems refuse to open a directory for writing.
    const fd = await promisify(fs.open)(path, isWindows() ? 'r+' : 'r');
    await promisify(fs.fsync)(fd).finally(() => promisify(fs.close)(fd));
  } catch (error) {
    if (!isWindows() || !NO_DIRECTORY_FLUSH_CODES.has(getSystemErrorCode(error))) throw error;
  }
}

/**
 * Repeats an operation on a path for a few seconds if Windows refuses it. While any reader, such as a virus scanner,
 * has a file open, the file cannot be replaced, its directory cannot be moved, and its name may outlast its deletion.
 */
export async function retryWhileInUse<T>(operation: () => Promise<T>): Promise<T> {
  const deadlineMs = performance.now() + IN_USE_TIMEOUT_MS;
  for (;;) {
    try {
      return await operation();
    } catch (error) {
      if (!isWindows() || !IN_USE_CODES.has(getSystemErrorCode(error)) || performance.now() > deadlineMs) throw error;
    }
    await delay(IN_USE_POLL_MS);
  }
}

/** Like `rename`, with the retries of `retryWhileInUse`. */
export function renameWhenFree(from: string, to: string): Promise<void> {
  return retryWhileInUse(() => rename(from, to));
}

/** Returns the same path with `/` as its separator, which every system accepts. */
export function toSlashPath(path: string): string {
  return isWindows() ? path.replaceAll('\\', '/') : path;
}

/** False if in doubt, and except on Linux. */
export async function isOnLocalFileSystem(path: string): Promise<boolean> {
  const stats = isLinux() ? await statfs(path).catch(() => undefined) : undefined;
  return stats !== undefined && Object.values(LOCAL_FILE_SYSTEMS).includes(stats.type);
}

/** Empty except on Linux. Device numbers would miss a bind mount, and mistake a btrfs subvolume for a mount. */
export async function listMountPoints(mountTable = '/proc/self/mounts'): Promise<readonly string[]> {
  const table = await readFile(mountTable, 'utf8').catch(() => '');
  const decodeOctal = (_: string, digits: string) => String.fromCharCode(Number.parseInt(digits, 8));
  return table.split('\n').flatMap((line) => line.split(' ')[1]?.replaceAll(/\\([0-7]{3})/g, decodeOctal) ?? []);
}
