import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { createReadError } from '../../lib/fs-errors.ts';

/** A file with the state after the entry `index`. */
export interface SnapshotFile {
  readonly path: string;
  readonly index: number;
}

/** A file with the entries from `first` to `last`. Such files can overlap. */
export interface EntriesFile {
  readonly path: string;
  readonly first: number;
  readonly last: number;
  /** It was made of smaller ones. */
  readonly isMerged: boolean;
}

/** The files of a backup by their names, in the order of their indexes. */
export interface Backup {
  readonly dir: string;
  readonly snapshots: readonly SnapshotFile[];
  readonly entries: readonly EntriesFile[];
  /** Files with the entry at the index of a snapshot. Backups of 0.2.0 have none. */
  readonly anchors: readonly SnapshotFile[];
  /** The last of these is the index of the oldest snapshot that has to be there. */
  readonly starts: readonly { readonly path: string; readonly index: number }[];
  /** Entries that the backup never got. It continued with a snapshot of `last`. */
  readonly gaps: readonly Omit<EntriesFile, 'isMerged'>[];
  /** Of the nodes that were seen in the cluster. */
  readonly incarnations: readonly string[];
  /** Paths of files that are being written, or were left by a process that was killed. */
  readonly unfinished: readonly string[];
}

/** A snapshot and all entries that follow it without a gap: the state after each index up to `last` can be restored. */
export interface Span {
  readonly snapshot: SnapshotFile;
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

/** How often a directory that keeps changing is listed. */
const LISTINGS_MAX = 5;

const digits = (index: number) => String(index).padStart(20, '0');

export function snapshotPath(dir: string, index: number): string {
  return join(dir, `${digits(index)}.snapshot`);
}

export function entriesPath(dir: string, { first, last, isMerged }: Omit<EntriesFile, 'path'>): string {
  return join(dir, `${digits(first)}-${digits(last)}${isMerged ? '.merged' : ''}.entries.gz`);
}

export function anchorPath(dir: string, index: number): string {
  return join(dir, `${digits(index)}.anchor`);
}

export function startPath(dir: string, index: number): string {
  return join(dir, `${digits(index)}.start`);
}

export function gapPath(dir: string, first: number, last: number): string {
  return join(dir, `${digits(first)}-${digits(last)}.gap`);
}

export function incarnationPath(dir: string, incarnation: string): string {
  return join(dir, `${incarnation}.incarnation`);
}

function namesIn(dir: string): Promise<string[]> {
  return readdir(dir).catch((cause: unknown) => {
    throw createReadError(dir, cause);
  });
}

/** A listing is not atomic: beside a running backup, it can miss a new file and include the next one. */
async function listUntilStable(dir: string): Promise<string[]> {
  let names = await namesIn(dir);
  for (let listings = 1; listings < LISTINGS_MAX; listings++) {
    const previous = names;
    names = await namesIn(dir);
    if (names.length === previous.length && names.every((name, at) => name === previous[at])) break;
  }
  return names.sort();
}

/** Ignores other files. Errors: those of `unreadable`. */
export async function readBackup(dir: string): Promise<Backup> {
  const names = await listUntilStable(dir);
  const named = (pattern: RegExp) =>
    names.map((name) => pattern.exec(name)).filter((match) => match !== null);
  const indexed = (pattern: RegExp) =>
    named(pattern).map(([name, index]) => ({ path: join(dir, name), index: Number(index) }));
  return {
    dir,
    snapshots: indexed(SNAPSHOT_NAME),
    entries: named(ENTRIES_NAME).map(([name, first, last, merged]) => ({
      path: join(dir, name),
      first: Number(first),
      last: Number(last),
      isMerged: merged !== undefined,
    })),
    anchors: indexed(ANCHOR_NAME),
    starts: indexed(START_NAME),
    gaps: named(GAP_NAME).map(([name, first, last]) => ({
      path: join(dir, name),
      first: Number(first),
      last: Number(last),
    })),
    incarnations: named(INCARNATION_NAME).map(([, name = '']) => name),
    unfinished: named(UNFINISHED_NAME).map(({ input }) => join(dir, input)),
  };
}

/** As `readBackup`, but throws `no-such-file` if nothing can be restored from it. */
async function requireBackup(dir: string): Promise<Backup> {
  const backup = await readBackup(dir);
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
 * Lists a backup and reads it. Starts over if a running backup has deleted a file that `read` needed. Errors:
 * `no-such-file` if nothing can be restored from it.
 */
export async function withBackup<T>(dir: string, read: (backup: Backup) => Promise<T>): Promise<T> {
  for (let backup = await requireBackup(dir); ; ) {
    try {
      return await read(backup);
    } catch (error) {
      if (toRaftError(error).code !== 'no-such-file') throw error;
      const listed = [...backup.snapshots, ...backup.entries];
      backup = await requireBackup(dir);
      const left = new Set([...backup.snapshots, ...backup.entries].map(({ path }) => path));
      if (listed.every(({ path }) => left.has(path))) throw error;
    }
  }
}

/** Snapshots alone do not make a backup: those of a node have the same names, and `--keep` would delete them. */
export async function requireBackupOrEmpty(dir: string): Promise<void> {
  const names = await namesIn(dir);
  if (names.some((name) => [INCARNATION_NAME, START_NAME, ENTRIES_NAME].some((own) => own.test(name))))
    return;
  // A new volume can have lost+found and hidden files.
  if (names.every((name) => name === 'lost+found' || name.startsWith('.') || UNFINISHED_NAME.test(name)))
    return;
  throw new RaftError('configuration', `${dir} is not empty, and it is not a backup.`, {
    suggestions: ['Choose a new or empty directory.'],
  });
}

export function without(backup: Backup, file: object): Backup {
  const isOther = (other: object) => other !== file;
  return { ...backup, snapshots: backup.snapshots.filter(isOther), entries: backup.entries.filter(isOther) };
}

/** The highest index that any file has. */
export function lastIndexOf({ snapshots, entries }: Backup): number {
  return entries.reduce((highest, { last }) => Math.max(highest, last), snapshots.at(-1)?.index ?? 0);
}

/** Of overlapping files, it takes the one that reaches furthest. */
export function spanFrom(snapshot: SnapshotFile, { entries }: Pick<Backup, 'entries'>): Span {
  const files: EntriesFile[] = [];
  const endOf = (file: EntriesFile | undefined) => file?.last ?? snapshot.index;
  for (const file of entries) {
    if (file.first > endOf(files.at(-1)) + 1) break;
    if (file.last <= endOf(files.at(-1))) continue;
    if (file.first <= endOf(files.at(-2)) + 1) files.pop();
    files.push(file);
  }
  return { snapshot, files, last: endOf(files.at(-1)) };
}

/** The oldest first. Between two of them, entries are missing. */
export function spansOf(backup: Backup): readonly Span[] {
  const spans: Span[] = [];
  for (const snapshot of backup.snapshots)
    if (snapshot.index > (spans.at(-1)?.last ?? -1)) spans.push(spanFrom(snapshot, backup));
  return spans;
}
