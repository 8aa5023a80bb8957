// The layout of a backup directory: snapshots, files of log entries, and empty marker files. Each file name encodes
// the indexes that the file covers, so a listing shows what can be restored.

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { createReadError } from '../../lib/fs-errors.ts';

/** A file with the state after entry `index`. */
export interface BackupSnapshotFile {
  readonly path: string;
  readonly index: number;
}

/** A file with the log entries from `first` to `last`. These files can overlap. */
export interface EntriesFile {
  readonly path: string;
  readonly first: number;
  readonly last: number;
  /** Whether the file was merged from smaller files. */
  readonly isMerged: boolean;
}

/** The files of a backup, as their names describe them, sorted by index. */
export interface Backup {
  readonly dir: string;
  readonly snapshots: readonly BackupSnapshotFile[];
  readonly entriesFiles: readonly EntriesFile[];
  /**
   * Anchor files, each with the last log entries up to a snapshot's index. Comparing them with the cluster's log
   * shows whether the snapshot belongs to that log. Backups written by release 0.2.0 have none.
   */
  readonly anchors: readonly BackupSnapshotFile[];
  /** The last start marker gives the index of the oldest snapshot that must exist. */
  readonly startMarkers: readonly { readonly path: string; readonly index: number }[];
  /** Gap markers: ranges of entries that the backup never received. It resumed with a snapshot at `last`. */
  readonly gaps: readonly Omit<EntriesFile, 'isMerged'>[];
  /** The incarnations (random ids of data directories) of all nodes that the backup has seen in the cluster. */
  readonly incarnations: readonly string[];
  /** Paths of temporary files that are being written, or were left behind by a killed process. */
  readonly unfinishedPaths: readonly string[];
}

/**
 * A snapshot and the entry files that follow it without a gap. The state after any index up to `last` can be restored
 * from them.
 */
export interface RestoreChain {
  readonly snapshot: BackupSnapshotFile;
  readonly files: readonly EntriesFile[];
  readonly last: number;
}

const SNAPSHOT_NAME = /^(\d{20})\.snapshot$/;
const ENTRIES_NAME = /^(\d{20})-(\d{20})(\.merged)?\.entries\.gz$/;
const ANCHOR_NAME = /^(\d{20})\.anchor$/;
const START_NAME = /^(\d{20})\.start$/;
const GAP_NAME = /^(\d{20})-(\d{20})\.gap$/;
const INCARNATION_NAME = /^(.+)\.incarnation$/;
const UNFINISHED_NAME = /\.(snapshot|entries\.gz|anchor|start|gap|incarnation)\.[0-9a-f]{8}\.new$/;

/** How many times to list a directory that keeps changing. */
const LISTINGS_MAX = 5;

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

/**
 * Lists `dir` until two listings agree. A listing is not atomic: while a backup runs, it can miss a new file yet
 * include the next one.
 */
async function listUntilStable(dir: string): Promise<string[]> {
  let names = await listFileNames(dir);
  for (let listings = 1; listings < LISTINGS_MAX; listings++) {
    const previous = names;
    names = await listFileNames(dir);
    if (names.length === previous.length && names.every((name, at) => name === previous[at])) break;
  }
  return names.sort();
}

/** Lists the backup files in `dir`, ignoring all other files. Throws if the directory cannot be read. */
export async function listBackup(dir: string): Promise<Backup> {
  const names = await listUntilStable(dir);
  const matchNames = (pattern: RegExp) =>
    names.map((name) => pattern.exec(name)).filter((match) => match !== null);
  const listIndexedFiles = (pattern: RegExp) =>
    matchNames(pattern).map(([name, index]) => ({ path: join(dir, name), index: Number(index) }));
  return {
    dir,
    snapshots: listIndexedFiles(SNAPSHOT_NAME),
    entriesFiles: matchNames(ENTRIES_NAME).map(([name, first, last, merged]) => ({
      path: join(dir, name),
      first: Number(first),
      last: Number(last),
      isMerged: merged !== undefined,
    })),
    anchors: listIndexedFiles(ANCHOR_NAME),
    startMarkers: listIndexedFiles(START_NAME),
    gaps: matchNames(GAP_NAME).map(([name, first, last]) => ({
      path: join(dir, name),
      first: Number(first),
      last: Number(last),
    })),
    incarnations: matchNames(INCARNATION_NAME).map(([, name = '']) => name),
    unfinishedPaths: matchNames(UNFINISHED_NAME).map(({ input }) => join(dir, input)),
  };
}

/** Like `listBackup`, but throws `no-such-file` if the backup has no snapshot. */
async function requireBackup(dir: string): Promise<Backup> {
  const backup = await listBackup(dir);
  if (backup.snapshots.length > 0) return backup;
  throw new RaftError(
    'no-such-file',
    `${dir} has no snapshot of a backup, so nothing can be restored from it.`,
    {
      suggestions: ['raft backup --help'],
    },
  );
}

/**
 * Lists a backup and passes it to `read`. Retries if a running backup has deleted a file that `read` needed. Throws
 * `no-such-file` if the backup has no snapshot.
 */
export async function withBackup<T>(dir: string, read: (backup: Backup) => Promise<T>): Promise<T> {
  for (let backup = await requireBackup(dir); ; ) {
    try {
      return await read(backup);
    } catch (error) {
      if (toRaftError(error).code !== 'no-such-file') throw error;
      const previousFiles = [...backup.snapshots, ...backup.entriesFiles];
      backup = await requireBackup(dir);
      const remainingPaths = new Set([...backup.snapshots, ...backup.entriesFiles].map(({ path }) => path));
      if (previousFiles.every(({ path }) => remainingPaths.has(path))) throw error;
    }
  }
}

/**
 * Throws `configuration` unless `dir` is empty or a backup. Snapshots alone do not count: a node's own snapshots have
 * the same names, and `--keep` would delete them.
 */
export async function requireBackupOrEmpty(dir: string): Promise<void> {
  const names = await listFileNames(dir);
  if (
    names.some((name) => [INCARNATION_NAME, START_NAME, ENTRIES_NAME].some((pattern) => pattern.test(name)))
  )
    return;
  // A new volume can contain lost+found and hidden files.
  if (names.every((name) => name === 'lost+found' || name.startsWith('.') || UNFINISHED_NAME.test(name)))
    return;
  throw new RaftError('configuration', `${dir} is not empty, and it is not a backup.`, {
    suggestions: ['Choose a new or empty directory.'],
  });
}

export function withoutBackupFile(backup: Backup, file: object): Backup {
  const isOther = (other: object) => other !== file;
  return {
    ...backup,
    snapshots: backup.snapshots.filter(isOther),
    entriesFiles: backup.entriesFiles.filter(isOther),
  };
}

/** Returns the highest log index in any file of the backup. */
export function getLastBackupIndex({ snapshots, entriesFiles }: Backup): number {
  return entriesFiles.reduce((highest, { last }) => Math.max(highest, last), snapshots.at(-1)?.index ?? 0);
}

/**
 * Collects the entry files that follow `snapshot` without a gap. If files overlap, picks the one that reaches
 * furthest.
 */
export function buildRestoreChain(
  snapshot: BackupSnapshotFile,
  { entriesFiles }: Pick<Backup, 'entriesFiles'>,
): RestoreChain {
  const files: EntriesFile[] = [];
  const getLastIndex = (file: EntriesFile | undefined) => file?.last ?? snapshot.index;
  for (const file of entriesFiles) {
    if (file.first > getLastIndex(files.at(-1)) + 1) break;
    if (file.last <= getLastIndex(files.at(-1))) continue;
    // Drop the previous file if this one makes it unnecessary.
    if (file.first <= getLastIndex(files.at(-2)) + 1) files.pop();
    files.push(file);
  }
  return { snapshot, files, last: getLastIndex(files.at(-1)) };
}

/** Returns the backup's restore chains, oldest first. Entries are missing between consecutive chains. */
export function listRestoreChains(backup: Backup): readonly RestoreChain[] {
  const chains: RestoreChain[] = [];
  for (const snapshot of backup.snapshots)
    if (snapshot.index > (chains.at(-1)?.last ?? -1)) chains.push(buildRestoreChain(snapshot, backup));
  return chains;
}
