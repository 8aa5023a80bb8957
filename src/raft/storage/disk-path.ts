import { assert } from '../../lib/assert.ts';

/** The path of the data directory itself. All paths on a `Disk` are relative to it. */
export const ROOT_DIRECTORY = '.';

/** Splits a path into names (none for the root). Paths never come from users, so a path outside the root is a bug. */
export function splitDiskPath(path: string): readonly string[] {
  if (path === ROOT_DIRECTORY) return [];
  const names = path.split('/');
  for (const name of names) {
    assert(/^[\w.-]+$/.test(name) && name !== '.' && name !== '..', `Not a path below the root: ${path}`);
  }
  return names;
}

export function getParentDirectory(path: string): string {
  const names = splitDiskPath(path);
  assert(names.length > 0, 'The root has no parent directory');
  return names.length === 1 ? ROOT_DIRECTORY : names.slice(0, -1).join('/');
}

/** No single sync makes a rename across directories durable: a power loss could leave both names or neither. */
export function assertSameDirectory(from: string, to: string): void {
  assert(getParentDirectory(from) === getParentDirectory(to), `A rename from ${from} to ${to} leaves its directory`);
}
