// The marker of a replacement of a node's files, and the rule for when it still holds. The node and the log tools share it.

import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { belongsToVolume } from '../../lib/volume.ts';
import { decodeIdentity } from '../../logfmt/identity.ts';
import { decodeCheckedJson } from '../../logfmt/json-file.ts';
import { decodeHardState } from '../../logfmt/records.ts';
import type { Disk } from './disk.ts';
import { openSubdirectory, ROOT_DIRECTORY } from './disk-path.ts';
import {
  LOCK_FILE,
  listOldDataDirectories,
  NODE_FILE,
  REPLACEMENT_FILE,
  RESTORE_FILE,
  STAGING_DIRECTORY,
  STATE_FILE,
} from './layout.ts';
import { readIfIntact } from './small-file.ts';
import { listNodeFiles } from './sync-files.ts';

/** A recovery records what its command reports, because the survivors cannot be compared again. */
export type ReplacementCause =
  { readonly type: 'rejoin' | 'restore' } | { readonly type: 'recovery'; readonly safeThrough: string };

/** Changes whenever a node runs on the data. A field is null if its file is missing or damaged. */
interface Generation {
  readonly incarnation: string | null;
  readonly startCount: number | null;
}

export interface Replacement {
  readonly cause: ReplacementCause;
  /** The subdirectory for the old files. Null for a restore, which has none. */
  readonly oldDataDir: string | null;
  /** Null once the old files are out of the way. */
  readonly replaces: Generation | null;
  /** Null for a rejoin, which leaves the directory empty. */
  readonly installs: (Generation & { readonly fileCount: number }) | null;
}

/**
 * Returns the replacement that must be finished before a node can run. Release 0.7.0 ignores the marker, and may have
 * stored newer data since. So the marker is void unless the files are still those that it names.
 */
export async function findPendingReplacement(disk: Disk): Promise<Replacement | undefined> {
  const replacement = await readIfIntact(disk, REPLACEMENT_FILE, decodeCheckedJson<Replacement>);
  if (replacement === undefined) return undefined;
  const { oldDataDir, replaces, installs } = replacement;
  if ((listOldDataDirectories(await disk.list(ROOT_DIRECTORY))[0] ?? null) !== oldDataDir) return undefined;
  if (
    replaces !== null &&
    oldDataDir !== null &&
    !(await hasGeneration([disk, openSubdirectory(disk, oldDataDir)], replaces))
  )
    return undefined;
  // Until its first file has moved, a rejoin can be given up: the node may have become the last survivor.
  if (installs === null) return (await disk.stat(NODE_FILE)) === undefined ? replacement : undefined;
  const places = [openSubdirectory(disk, STAGING_DIRECTORY), ...(replaces === null ? [disk] : [])];
  const fileCount = (await Promise.all(places.map(listNodeFiles))).flat().length;
  return fileCount >= installs.fileCount && (await hasGeneration(places, installs)) ? replacement : undefined;
}

/** Checks files that are on their way between `places`. One that is in two of them was created by somebody else. */
async function hasGeneration(places: readonly Disk[], expected: Generation): Promise<boolean> {
  const paths = (await Promise.all(places.map(listNodeFiles))).flat();
  const found = await Promise.all(places.map(readGeneration));
  const matches = (key: keyof Generation) =>
    (found.find((each) => each[key] !== null)?.[key] ?? null) === expected[key];
  return new Set(paths).size === paths.length && matches('incarnation') && matches('startCount');
}

export async function readGeneration(disk: Disk): Promise<Generation> {
  return {
    incarnation: (await readIfIntact(disk, NODE_FILE, decodeIdentity))?.incarnation ?? null,
    startCount: (await readIfIntact(disk, STATE_FILE, decodeHardState))?.startCount ?? null,
  };
}

export function createPendingError(directory: string, { type }: ReplacementCause): RaftError {
  const commands = {
    recovery: `Finish it: ${suggest('recover apply', [directory])}`,
    rejoin: `Finish it: ${suggest('node rejoin', [{ 'data-dir': directory }])}`,
    restore: 'To finish it, repeat the command that began the restore.',
  };
  return new RaftError(
    'configuration',
    `A replacement of the files in ${directory} is pending: its ${type} has not finished.`,
    {
      suggestions: [commands[type]],
    },
  );
}

/** Throws if a directory without a node was about to get one, and so must not pass for that of a new node. */
export function requireNothingStaged(directory: string, names: readonly string[]): void {
  if (!names.includes(STAGING_DIRECTORY) && !names.includes(REPLACEMENT_FILE)) return;
  const [oldDataDir] = listOldDataDirectories(names);
  if (oldDataDir === undefined) throw createPendingError(directory, { type: 'restore' });
  throw new RaftError(
    'configuration',
    `A replacement of the files in ${directory} was interrupted, and cannot be resumed.`,
    {
      suggestions: [`Move the files from ${oldDataDir} back into ${directory}, and repeat the command.`],
    },
  );
}

/** Whether a directory can have this entry and still be empty, as when a restore has not yet marked its files. */
export function isBlankName(name: string): boolean {
  const isLock = name === LOCK_FILE || name.startsWith(`${LOCK_FILE}.`);
  const leftovers = [STAGING_DIRECTORY, `${REPLACEMENT_FILE}.new`, RESTORE_FILE, `${RESTORE_FILE}.new`];
  return belongsToVolume(name) || isLock || leftovers.includes(name);
}
