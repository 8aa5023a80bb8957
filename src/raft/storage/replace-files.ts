// The one way to replace a node's files, for a rejoin, a recovery and a restore. The caller holds the directory's lock.
// The steps and their reasons are in docs/internals/decisions/0036-replacing-files.md.

import { RaftError, toRaftError } from '../../lib/errors.ts';
import { getSystemErrorCode } from '../../lib/fs-errors.ts';
import { encodeCheckedJson } from '../../logfmt/json-file.ts';
import type { Disk } from './disk.ts';
import { getParentDirectory, joinDiskPath, openSubdirectory, ROOT_DIRECTORY } from './disk-path.ts';
import {
  JOINING_FILE,
  KEPT_COPY_FILE,
  LOG_DIRECTORY,
  listOldDataDirectories,
  NODE_FILE,
  OLD_DATA_PREFIX,
  REPLACEMENT_FILE,
  STAGING_DIRECTORY,
} from './layout.ts';
import { findFate, INDEXED_DIRECTORIES, isEmptyDirectory, listDataFiles, removeDataFiles } from './own-files.ts';
import {
  findPendingReplacement,
  type Replacement,
  type ReplacementCause,
  readGeneration,
} from './pending-replacement.ts';
import { replaceFile } from './small-file.ts';
import { listNodeFiles, syncNodeFiles } from './sync-files.ts';

/** Unfinished joins are counted apart, so that no number of attempts displaces the data of a member. */
const OLD_DATA_DIRS_MAX = { member: 3, attempt: 1 };

/** Returns an empty place for the new files, inside the data directory: its parent may be on another file system. */
export async function createStaging(disk: Disk): Promise<Disk> {
  await removeDataFiles(disk, STAGING_DIRECTORY);
  if ((await disk.readKind(STAGING_DIRECTORY)) !== undefined)
    throw new RaftError(
      'cannot-create',
      `"${STAGING_DIRECTORY}" in the data directory has files that are not raft's. Nothing was changed.`,
      {
        suggestions: ['The new files are built under that name. Rename it, and repeat this command.'],
      },
    );
  await disk.mkdir(STAGING_DIRECTORY);
  await disk.fsyncDir(ROOT_DIRECTORY);
  return openSubdirectory(disk, STAGING_DIRECTORY);
}

/** Gives back the space of a recovery that has failed. Returns false, and does nothing, if it has been marked. */
export async function discardUnmarkedFiles(disk: Disk): Promise<boolean> {
  if ((await disk.stat(REPLACEMENT_FILE)) !== undefined) return false;
  await removeDataFiles(disk, STAGING_DIRECTORY);
  return true;
}

/**
 * Durably moves the node's files into a numbered subdirectory and, except for a rejoin, installs those from
 * `createStaging`. The startup settings stay, and so do the operator's files. No other replacement may be pending.
 */
export async function replaceNodeFiles(disk: Disk, cause: ReplacementCause): Promise<Replacement> {
  const staging = cause.type === 'rejoin' ? undefined : openSubdirectory(disk, STAGING_DIRECTORY);
  // The old files may be a fresh copy. If a power loss changed them, the marker would be void.
  if (staging !== undefined) for (const each of [staging, disk]) await syncNodeFiles(each);
  const hasOldFiles = await hasAnythingToMove(disk);
  const replacement: Replacement = {
    cause,
    oldDataDir: cause.type === 'restore' ? null : await chooseOldDataDirectory(disk, hasOldFiles),
    replaces: hasOldFiles ? await readGeneration(disk) : null,
    installs: staging ? { ...(await readGeneration(staging)), fileCount: (await listNodeFiles(staging)).length } : null,
  };
  if (hasOldFiles || staging !== undefined) await applyReplacement(disk, replacement);
  return replacement;
}

async function hasAnythingToMove(disk: Disk): Promise<boolean> {
  for (const name of await listMovable(disk, ROOT_DIRECTORY)) {
    const files =
      INDEXED_DIRECTORIES.includes(name) && (await disk.readKind(name)) === 'directory' ? await disk.list(name) : [];
    if (files.length === 0 || files.some((file) => findFate(`${name}/${file}`) !== undefined)) return true;
  }
  return false;
}

/** Finishes an interrupted replacement, and returns it. Undefined if none is pending. */
export async function finishReplacement(disk: Disk): Promise<Replacement | undefined> {
  const names = await disk.list(ROOT_DIRECTORY);
  if (!names.includes(REPLACEMENT_FILE)) {
    // A recovery that was killed may have left a copy as large as the data.
    if (names.includes(NODE_FILE) && names.includes(STAGING_DIRECTORY))
      await removeDataFiles(disk, STAGING_DIRECTORY).catch(() => {});
    return undefined;
  }
  const replacement = await findPendingReplacement(disk);
  if (replacement !== undefined) await applyReplacement(disk, replacement);
  // In a directory without a node, even a void marker must stay: it keeps the node from starting empty.
  else if (names.includes(NODE_FILE)) await removeMarker(disk);
  return replacement;
}

/** A repetition reuses the directory of the interrupted attempt, which is still empty or already has everything. */
async function chooseOldDataDirectory(disk: Disk, hasOldFiles: boolean): Promise<string> {
  const [newest] = listOldDataDirectories(await disk.list(ROOT_DIRECTORY));
  const isReusable = newest !== undefined && (!hasOldFiles || (await isEmptyDirectory(disk, newest)));
  const name = isReusable ? newest : `${OLD_DATA_PREFIX}${Number(newest?.slice(OLD_DATA_PREFIX.length) ?? 0) + 1}`;
  if (!isReusable) await disk.mkdir(name);
  await disk.fsyncDir(ROOT_DIRECTORY);
  return name;
}

async function applyReplacement(disk: Disk, replacement: Replacement): Promise<void> {
  const { oldDataDir, replaces, installs } = replacement;
  if (replaces !== null && oldDataDir !== null) {
    await replaceFile(disk, REPLACEMENT_FILE, encodeCheckedJson(replacement));
    await moveFiles(disk, { from: ROOT_DIRECTORY, to: oldDataDir, first: NODE_FILE, last: LOG_DIRECTORY });
  }
  if (installs !== null && (await disk.stat(STAGING_DIRECTORY)) !== undefined) {
    await replaceFile(disk, REPLACEMENT_FILE, encodeCheckedJson({ ...replacement, replaces: null }));
    await moveFiles(disk, { from: STAGING_DIRECTORY, to: ROOT_DIRECTORY, first: LOG_DIRECTORY, last: NODE_FILE });
  }
  // Old data that cannot be deleted must not block every later start.
  await pruneOldData(disk).finally(() => removeMarker(disk));
}

/** Between `first` and `last`, the directory has a log without `node.json`, from which no release starts. */
async function moveFiles(
  disk: Disk,
  { from, to, first, last }: Record<'from' | 'to' | 'first' | 'last', string>,
): Promise<void> {
  const names = await listMovable(disk, from);
  for (const step of [[first], names.filter((name) => name !== first && name !== last), [last]]) {
    for (const name of step) if (names.includes(name)) await moveEntry(disk, name, { from, to });
    // Sync even if nothing was left to move: a killed process may have moved it.
    await disk.fsyncDir(to);
    await disk.fsyncDir(from);
  }
}

async function listMovable(disk: Disk, directory: string): Promise<readonly string[]> {
  return (await disk.list(directory)).filter((name) => findFate(name) === 'moves');
}

/** Moves a directory in one step, unless the operator has files in it, or in the directory that it would replace. */
async function moveEntry(disk: Disk, name: string, { from, to }: Record<'from' | 'to', string>): Promise<void> {
  const [source, target] = [joinDiskPath(from, name), joinDiskPath(to, name)];
  if (!INDEXED_DIRECTORIES.includes(name) || (await disk.readKind(source)) !== 'directory')
    return await disk.move(source, target);
  const files = await disk.list(source);
  const ownFiles = files.filter((file) => findFate(`${name}/${file}`) !== undefined);
  const hasOnlyOwnFiles = ownFiles.length === files.length;
  try {
    if (hasOnlyOwnFiles && (await disk.stat(target)) === undefined) return await disk.move(source, target);
  } catch (error) {
    // overlayfs can move the files of a container's image, but not its directories.
    if (getSystemErrorCode(toRaftError(error).cause) !== 'EXDEV') throw error;
  }
  await disk.mkdir(target);
  await disk.fsyncDir(to);
  for (const file of ownFiles) await disk.move(`${source}/${file}`, `${target}/${file}`);
  await disk.fsyncDir(target);
  await disk.fsyncDir(source);
  if (await isEmptyDirectory(disk, source)) await disk.removeTree(source);
}

/** Keeps repeated damage from filling the disk. */
async function pruneOldData(disk: Disk): Promise<void> {
  const counts = { member: 0, attempt: 0 };
  for (const directory of listOldDataDirectories(await disk.list(ROOT_DIRECTORY))) {
    const isDirectory = (await disk.readKind(directory)) === 'directory';
    if (isDirectory && (await disk.list(directory)).includes(KEPT_COPY_FILE)) continue;
    const paths = await listDataFiles(disk, directory);
    const hasData = paths.some((path) => path === NODE_FILE || getParentDirectory(path) !== ROOT_DIRECTORY);
    const kind = hasData && !paths.includes(JOINING_FILE) ? 'member' : 'attempt';
    if (++counts[kind] > OLD_DATA_DIRS_MAX[kind]) await removeDataFiles(disk, directory);
  }
}

async function removeMarker(disk: Disk): Promise<void> {
  await removeDataFiles(disk, STAGING_DIRECTORY);
  await disk.unlink(REPLACEMENT_FILE);
  await disk.fsyncDir(ROOT_DIRECTORY);
}
