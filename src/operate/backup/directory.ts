// The layout of a backup directory: snapshots, files of log entries, and empty marker files. Each file name encodes
// the indexes that the file covers, so a listing shows what can be restored.

import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { createReadError } from '../../lib/fs-errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { belongsToVolume } from '../../lib/volume.ts';

/** A file with the state after entry `index`. */
export interface BackupSnapshotFile {
  readonly path: string;
  readonly index: number;
}

/** A file with the log entries from index `first` to `last`. The ranges of these files can overlap. */
export interface EntriesFile {
  readonly path: string;
  readonly first: number;
  readonly last: number;
  /** Whether the file was merged from smaller files. */
  readonly isMerged: boolean;
}

/** The files of a backup, as their names describe them, sorted by index. */
export interface BackupListing {
  readonly dir: string;
  readonly snapshots: readonly BackupSnapshotFile[];
  readonly entriesFiles: readonly EntriesFile[];
  /**
   * Anchors: copies of the last log entries up to each snapshot's index. Comparing one with the cluster's log shows
   * whether the snapshot belongs to that log. Backups written by release 0.2.0 have none.
   */
  readonly anchors: readonly BackupSnapshotFile[];
  /** Empty files that mark where the backup begins. The last marker has the index of the oldest required snapshot. */
  readonly startMarkers: readonly { readonly path: string; readonly index: number }[];
  /** Markers for ranges of entries that the backup never received. The backup resumed with a snapshot at `last`. */
  readonly gaps: readonly Omit<EntriesFile, 'isMerged'>[];
  /** The incarnations (random ids of data directories) of all nodes that the backup has seen in the cluster. */
  readonly incarnations: readonly string[];
  /** Paths of temporary files that are being written, or were left behind by a killed process. */
  readonly temporaryPaths: readonly string[];
}

/** A snapshot and the entries files that follow it without a gap, which can restore any index up to `last`. */
export interface RestoreChain {
  readonly snapshot: BackupSnapshotFile;
  readonly entriesFiles: readonly EntriesFile[];
  readonly last: number;
}

const SNAPSHOT_NAME_PATTERN = /^(\d{20})\.snapshot$/;
const ENTRIES_NAME_PATTERN = /^(\d{20})-(\d{20})(\.merged)?\.entries\.gz$/;
const ANCHOR_NAME_PATTERN = /^(\d{20})\.anchor$/;
const START_MARKER_PATTERN = /^(\d{20})\.start$/;
const GAP_MARKER_PATTERN = /^(\d{20})-(\d{20})\.gap$/;
const INCARNATION_MARKER_PATTERN = /^(.+)\.incarnation$/;
const TEMPORARY_NAME_PATTERN = /\.(snapshot|entries\.gz|anchor|start|gap|incarnation)\.[0-9a-f]{8}\.new$/;

const LISTING_ATTEMPTS_MAX = 5;

const padIndex = (index: number) => String(index).padStart(20, '0');

export function getBackupSnapshotPath(dir: string, index: number): string {
  return join(dir, `${padIndex(index)}.snapshot`);
}

export function getEntriesPath(dir: string, { first, last, isMerged }: Omit<EntriesFile, 'path'>): string {
  return join(dir, `${padIndex(first)}-${padIndex(last)}${isMerged ? '.merged' : ''}.entries.gz`);
}

export function getAnchorPath(dir: string, index: number): string {
  return join(dir, `${padIndex(index)}.anchor`);
}

export function getStartMarkerPath(dir: string, index: number): string {
  return join(dir, `${padIndex(index)}.start`);
}

export function getGapMarkerPath(dir: string, first: number, last: number): string {
  return join(dir, `${padIndex(first)}-${padIndex(last)}.gap`);
}

export function getIncarnationMarkerPath(dir: string, incarnation: string): string {
  return join(dir, `${incarnation}.incarnation`);
}

function listFileNames(dir: string): Promise<string[]> {
  return readdir(dir).catch((cause: unknown) => {
    throw createReadError(dir, cause);
  });
}

/** Lists until two listings agree. While a backup runs, one listing can miss a new file but include a newer file. */
async function listUntilStable(dir: string): Promise<string[]> {
  let names = await listFileNames(dir);
  for (let listings = 1; listings < LISTING_ATTEMPTS_MAX; listings++) {
    const previous = names;
    names = await listFileNames(dir);
    if (names.length === previous.length && names.every((name, i) => name === previous[i])) break;
  }
  return names.sort();
}

/** Ignores files that are not part of a backup. Throws if the directory cannot be read. */
export async function listBackup(dir: string): Promise<BackupListing> {
  const names = await listUntilStable(dir);
  const matchNames = (pattern: RegExp) => names.map((name) => pattern.exec(name)).filter((match) => match !== null);
  const listIndexedFiles = (pattern: RegExp) =>
    matchNames(pattern).map(([name, index]) => ({ path: join(dir, name), index: Number(index) }));
  return {
    dir,
    snapshots: listIndexedFiles(SNAPSHOT_NAME_PATTERN),
    entriesFiles: matchNames(ENTRIES_NAME_PATTERN).map(([name, first, last, merged]) => ({
      path: join(dir, name),
      first: Number(first),
      last: Number(last),
      isMerged: merged !== undefined,
    })),
    anchors: listIndexedFiles(ANCHOR_NAME_PATTERN),
    startMarkers: listIndexedFiles(START_MARKER_PATTERN),
    gaps: matchNames(GAP_MARKER_PATTERN).map(([name, first, last]) => ({
      path: join(dir, name),
      first: Number(first),
      last: Number(last),
    })),
    incarnations: matchNames(INCARNATION_MARKER_PATTERN).map(([, name = '']) => name),
    temporaryPaths: matchNames(TEMPORARY_NAME_PATTERN).map(({ input }) => join(dir, input)),
  };
}

async function requireBackup(dir: string): Promise<BackupListing> {
  if ((await stat(dir).catch(() => undefined))?.isFile())
    throw new RaftError('no-such-file', `${dir} is a file, not a directory written by raft backup.`, {
      suggestions: [suggest('log verify', [dir], "checks a snapshot, or another system's backup")],
    });
  const backup = await listBackup(dir);
  if (backup.snapshots.length > 0) return backup;
  throw new RaftError('no-such-file', `${dir} contains no backup snapshot, so nothing can be restored from it.`, {
    suggestions: [suggest('backup', [{ help: true }])],
  });
}

/**
 * Lists a backup and passes it to `read`. Retries if a running backup has deleted a file that `read` needed. Throws
 * `no-such-file` if the backup has no snapshot.
 */
export async function withBackupListing<T>(dir: string, read: (backup: BackupListing) => Promise<T>): Promise<T> {
  for (let backup = await requireBackup(dir); ;) {
    try {
      return await read(backup);
    } catch (error) {
      if (toRaftError(error).code !== 'no-such-file') throw error;
      const previousFiles = [...backup.snapshots, ...backup.entriesFiles];
      backup = await requireBackup(dir);
      const remainingPaths = new Set([...backup.snapshots, ...backup.entriesFiles].map(({ path }) => path));
      // No file has been deleted since the last listing, so a retry would fail in the same way.
      if (previousFiles.every(({ path }) => remainingPaths.has(path))) throw error;
    }
  }
}

/**
 * Throws `configuration` unless `dir` is empty or a backup. A directory with only snapshots is not taken for a
 * backup: a node's own snapshots have the same names, and `--keep` would delete them.
 */
export async function requireBackupOrEmpty(dir: string): Promise<void> {
  const names = await listFileNames(dir);
  const backupOnlyPatterns = [INCARNATION_MARKER_PATTERN, START_MARKER_PATTERN, ENTRIES_NAME_PATTERN];
  if (names.some((name) => backupOnlyPatterns.some((pattern) => pattern.test(name)))) return;
  if (names.every((name) => belongsToVolume(name) || TEMPORARY_NAME_PATTERN.test(name))) return;
  throw new RaftError('configuration', `${dir} is not empty, and it is not a backup.`, {
    suggestions: ['Choose a new or empty directory.'],
  });
}

/** Returns the listing without one snapshot or entries file. Deletes nothing on disk. */
export function withoutBackupFile(backup: BackupListing, file: object): BackupListing {
  const isOther = (other: object) => other !== file;
  return { ...backup, snapshots: backup.snapshots.filter(isOther), entriesFiles: backup.entriesFiles.filter(isOther) };
}

export function getLastBackupIndex({ snapshots, entriesFiles }: BackupListing): number {
  return entriesFiles.reduce((highest, { last }) => Math.max(highest, last), snapshots.at(-1)?.index ?? 0);
}

/** Collects the files that follow `snapshot` without a gap. Of overlapping files, picks the furthest-reaching. */
export function buildRestoreChain(
  snapshot: BackupSnapshotFile,
  { entriesFiles }: Pick<BackupListing, 'entriesFiles'>,
): RestoreChain {
  const files: EntriesFile[] = [];
  const getLastIndex = (file: EntriesFile | undefined) => file?.last ?? snapshot.index;
  for (const file of entriesFiles) {
    if (file.first > getLastIndex(files.at(-1)) + 1) break;
    if (file.last <= getLastIndex(files.at(-1))) continue;
    // Drop the previous file if the chain has no gap without it.
    if (file.first <= getLastIndex(files.at(-2)) + 1) files.pop();
    files.push(file);
  }
  return { snapshot, entriesFiles: files, last: getLastIndex(files.at(-1)) };
}

/** Returns the backup's restore chains, oldest first. Entries are missing between consecutive chains. */
export function listRestoreChains(backup: BackupListing): readonly RestoreChain[] {
  const chains: RestoreChain[] = [];
  for (const snapshot of backup.snapshots)
    if (snapshot.index > (chains.at(-1)?.last ?? -1)) chains.push(buildRestoreChain(snapshot, backup));
  return chains;
}
