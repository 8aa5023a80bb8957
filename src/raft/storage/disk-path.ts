import { assert } from '../../lib/assert.ts';
import type { Disk } from './disk.ts';

/** The path of the data directory itself. All paths on a `Disk` are relative to it. */
export const ROOT_DIRECTORY = '.';

/** Splits a path into names (none for the root). Paths never come from users, so a path outside the root is a bug. */
export function splitDiskPath(path: string): readonly string[] {
  if (path === ROOT_DIRECTORY) return [];
  const names = path.split('/');
  for (const name of names) {
    assert(!['', '.', '..'].includes(name) && !name.includes('\0'), `Not a path below the root: ${path}`);
  }
  return names;
}

export function joinDiskPath(directory: string, path: string): string {
  return [...splitDiskPath(directory), ...splitDiskPath(path)].join('/') || ROOT_DIRECTORY;
}

/** Returns a disk whose root is `directory`. */
export function openSubdirectory(disk: Disk, directory: string): Disk {
  const resolve = (path: string) => joinDiskPath(directory, path);
  return {
    open: (path, options) => disk.open(resolve(path), options),
    rename: (from, to) => disk.rename(resolve(from), resolve(to)),
    move: (from, to) => disk.move(resolve(from), resolve(to)),
    unlink: (path) => disk.unlink(resolve(path)),
    removeTree: (path) => disk.removeTree(resolve(path)),
    list: (path) => disk.list(resolve(path)),
    stat: (path) => disk.stat(resolve(path)),
    readKind: (path) => disk.readKind(resolve(path)),
    mkdir: (path) => disk.mkdir(resolve(path)),
    fsyncDir: async (path) => await disk.fsyncDir(resolve(path)),
    freeBytes: () => disk.freeBytes(),
  };
}

export function getParentDirectory(path: string): string {
  const names = splitDiskPath(path);
  assert(names.length > 0, 'The root has no parent directory');
  return names.length === 1 ? ROOT_DIRECTORY : names.slice(0, -1).join('/');
}

/** No single sync makes a rename across directories durable, so that needs `Disk.move`. */
export function assertSameDirectory(from: string, to: string): void {
  assert(getParentDirectory(from) === getParentDirectory(to), `A rename from ${from} to ${to} leaves its directory`);
}
