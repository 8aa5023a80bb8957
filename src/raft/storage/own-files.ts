// Every name that some release writes into a data directory. raft moves and deletes nothing else: the rest is the
// operator's, also inside the directories with old data.

import type { Disk } from './disk.ts';
import { joinDiskPath, ROOT_DIRECTORY } from './disk-path.ts';
import {
  CONFLICT_COPY_PREFIX,
  DENY_LISTS_FILE,
  KEPT_COPY_FILE,
  KEPT_STATE_PATTERN,
  LOCK_FILE,
  LOG_DIRECTORY,
  OLD_DATA_PREFIX,
  PARTIAL_KEPT_STATE_FILE,
  PREDECESSOR_FILE,
  REPLACEMENT_FILE,
  RESTORE_FILE,
  ROOT_FILES,
  SNAPSHOT_DIRECTORY,
  STAGING_DIRECTORY,
  STARTUP_FILE,
} from './layout.ts';

/** Whether a replacement of the node's files moves an entry aside, or leaves it in place. */
export type Fate = 'moves' | 'stays';

/** The directories whose files are named after log indexes. */
export const INDEXED_DIRECTORIES: readonly string[] = [LOG_DIRECTORY, SNAPSHOT_DIRECTORY];

/** A file that is still being written. `raft log repair` adds a random part. */
const TEMPORARY_SUFFIX = /(\.[0-9a-f]{8})?\.new$/;

const LOCK_COMPANION = String.raw`${LOCK_FILE}\.([0-9a-f]{16}|[0-9a-f-]{36}|after-[0-9a-f]{16}(-\d+)?)(\.socket)?`;

/** The first match decides. */
const OWN_PATHS: readonly (readonly [Fate, readonly (string | RegExp)[]])[] = [
  ['stays', [STARTUP_FILE, DENY_LISTS_FILE, STAGING_DIRECTORY, REPLACEMENT_FILE, RESTORE_FILE, KEPT_COPY_FILE]],
  ['stays', [KEPT_STATE_PATTERN, PARTIAL_KEPT_STATE_FILE]],
  ['stays', [LOCK_FILE, new RegExp(`^${LOCK_COMPANION}$`)]],
  ['stays', [new RegExp(`^${OLD_DATA_PREFIX}\\d+$`), new RegExp(`^${CONFLICT_COPY_PREFIX}(\\d+|partial)$`)]],
  ['moves', [...ROOT_FILES, PREDECESSOR_FILE, ...INDEXED_DIRECTORIES]],
  ['moves', [new RegExp(String.raw`^${LOG_DIRECTORY}/\d{20}\.log(\.(cut|damaged)-\d+)?$`)]],
  [
    'moves',
    [new RegExp(String.raw`^${SNAPSHOT_DIRECTORY}/\d{20}(\.(snapshot|incoming|received|installing)|-\d+\.extra)$`)],
  ],
];

/** `path` is relative to a data directory. Undefined if it is the operator's. */
export function findFate(path: string): Fate | undefined {
  const finalPath = path.replace(TEMPORARY_SUFFIX, '');
  if (finalPath !== path && INDEXED_DIRECTORIES.includes(finalPath)) return undefined;
  const isMatch = (own: string | RegExp) => (typeof own === 'string' ? own === finalPath : own.test(finalPath));
  return OWN_PATHS.find(([, paths]) => paths.some(isMatch))?.[0];
}

/** Lists the paths of a node's data in `directory`, relative to it. Links are the operator's, and are not followed. */
export async function listDataFiles(disk: Disk, directory: string): Promise<readonly string[]> {
  const paths: string[] = [];
  const visit = async (parent: string): Promise<void> => {
    if ((await disk.readKind(joinDiskPath(directory, parent))) !== 'directory') return;
    for (const name of await disk.list(joinDiskPath(directory, parent))) {
      const path = joinDiskPath(parent, name);
      if (INDEXED_DIRECTORIES.includes(path)) await visit(path);
      else if (findFate(path) === 'moves' && (await disk.readKind(joinDiskPath(directory, path))) === 'file')
        paths.push(path);
    }
  };
  await visit(ROOT_DIRECTORY);
  return paths;
}

/** Deletes a node's data from a subdirectory, and then the subdirectory unless the operator has something in it. */
export async function removeDataFiles(disk: Disk, directory: string): Promise<void> {
  if ((await disk.readKind(directory)) !== 'directory') return;
  for (const path of await listDataFiles(disk, directory)) await disk.unlink(joinDiskPath(directory, path));
  for (const path of [...INDEXED_DIRECTORIES.map((name) => joinDiskPath(directory, name)), directory])
    if (await isEmptyDirectory(disk, path)) await disk.removeTree(path);
}

export async function isEmptyDirectory(disk: Disk, path: string): Promise<boolean> {
  return (await disk.readKind(path)) === 'directory' && (await disk.list(path)).length === 0;
}
