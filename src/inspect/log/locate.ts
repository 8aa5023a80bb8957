import { readdir, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { RaftError } from '../../lib/errors.ts';
import { isNotFoundError } from '../../lib/fs-errors.ts';
import type { SuggestedArgs } from '../../lib/text/suggestion.ts';
import { logIndex } from '../../raft/model/brands.ts';
import { getSegmentPath, parseSegmentName } from '../../raft/storage/layout.ts';
import type { History } from '../model/history.ts';
import type { LogLocation, SegmentFile, SegmentItem } from '../model/log-format.ts';
import { createUnreadableLogError } from './read-error.ts';
import { listSnapshotFiles } from './snapshot-file.ts';

export type { LogLocation, SegmentFile };

/** Returns the path of one of the server's other files, given relative to the log directory. */
export function resolveBesideLog({ segments, defaultDirectory }: LogLocation, path: string): string {
  return join(defaultDirectory ?? dirname(segments[0].path), path);
}

/** Lists the arguments that name this log in a suggested command. */
export function listLogArguments({ path, segments, defaultDirectory }: LogLocation): SuggestedArgs {
  return [path, { 'wal-dir': defaultDirectory !== undefined && dirname(segments[0].path) }];
}

/** Returns undefined unless the system keeps past revisions outside its log. */
export function openHistory(location: LogLocation): History<SegmentItem> | undefined {
  return location.segments[0].format?.openHistory?.(location);
}

export function isRevisionLog({ segments }: LogLocation): boolean {
  return segments[0].format?.isNumberedByRevision === true;
}

/** What the entries of a log are numbered by. Revisions have no term. */
export type IndexName = 'index' | 'revision';

export function getIndexName(location: LogLocation): IndexName {
  return isRevisionLog(location) ? 'revision' : 'index';
}

/** The subdirectory of a data directory that contains the segments. */
export const LOG_DIRECTORY_NAME = 'log';

export function hasSnapshotBeforeLog({ segments, snapshotIndex = 0n, isStaged }: LogLocation): boolean {
  const [{ firstIndex = 1n }] = segments;
  return firstIndex > 1n && (isStaged ?? firstIndex <= snapshotIndex + 1n);
}

/** Accepts a log file, data directory or `log/` folder. Errors: `no-such-file`, `not-permitted`, `disk-failed`. */
export async function locateLog(path: string): Promise<LogLocation> {
  const stats = await stat(path).catch((error: unknown) => {
    throw createUnreadableLogError(path, error);
  });
  if (stats.isFile()) {
    const segment = toSegmentFile(path);
    return { kind: 'file', path, segments: [segment], end: await classifySegment(segment) };
  }
  if (!stats.isDirectory()) {
    throw new RaftError('no-such-file', `${path} is neither a file nor a directory.`, {
      suggestions: ['Copy the data to a file first.'],
    });
  }
  const nestedSegments = await listSegments(join(path, LOG_DIRECTORY_NAME));
  const [first, ...rest] = nestedSegments.length > 0 ? nestedSegments : await listSegments(path);
  if (first === undefined) {
    throw new RaftError('no-such-file', `The directory ${path} contains no log.`, {
      suggestions: ['Pass the data directory of one node or server, or a log file.'],
    });
  }
  const location = { kind: 'directory', path, segments: [first, ...rest], end: 'last' } as const;
  const newestSnapshot = (await listSnapshotFiles(getDataDirectory(location) ?? path)).at(-1);
  return newestSnapshot === undefined ? location : { ...location, snapshotIndex: newestSnapshot.index };
}

/** Lists the current segments in a directory in order. A snapshot that is being installed has replaced all files. */
export async function listSegments(directory: string): Promise<readonly SegmentFile[]> {
  const files = await listSegmentFiles(directory);
  const snapshots =
    basename(resolve(directory)) === LOG_DIRECTORY_NAME ? await listSnapshotFiles(join(directory, '..')) : [];
  const index = snapshots.findLast(({ isInstalling }) => isInstalling)?.index;
  if (index === undefined) return files;
  return [
    { ...toSegmentFile(join(directory, '..', getSegmentPath(logIndex(Number(index) + 1)))), isPlaceholder: true },
  ];
}

async function listSegmentFiles(directory: string): Promise<readonly SegmentFile[]> {
  const dirents = await readdir(directory, { withFileTypes: true }).catch((error: unknown) => {
    if (isNotFoundError(error)) return [];
    throw createUnreadableLogError(directory, error);
  });
  return dirents
    .filter((item) => item.isFile())
    .map((item) => toSegmentFile(join(directory, item.name)))
    .filter(({ firstIndex }) => firstIndex !== undefined)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Lists the current segments from `first` on. A running node adds segments, and truncation can remove some. */
export async function listSegmentsFrom(first: SegmentFile, { kind }: LogLocation): Promise<readonly SegmentFile[]> {
  if (first.firstIndex === undefined) return [first];
  // A file that the user named is read even if a snapshot has replaced it.
  return (await (kind === 'file' ? listSegmentFiles : listSegments)(dirname(first.path))).filter(
    ({ name }) => name >= first.name,
  );
}

/** Returns the data directory of a log, or undefined if its files are not in a `log` directory. */
export function getDataDirectory(location: LogLocation): string | undefined {
  const directory = dirname(resolve(location.segments[0].path));
  return basename(directory) === LOG_DIRECTORY_NAME ? dirname(directory) : undefined;
}

/** Returns `earlier` if a later segment exists. A file without a segment name is a complete log: `last`. */
export async function classifySegment(segment: SegmentFile): Promise<'last' | 'earlier'> {
  if (segment.firstIndex === undefined) return 'last';
  const siblings = await listSegmentFiles(dirname(segment.path));
  return siblings.some(({ name }) => name > segment.name) ? 'earlier' : 'last';
}

function toSegmentFile(path: string): SegmentFile {
  const name = basename(path);
  const index = parseSegmentName(name);
  return { path, name, firstIndex: index === undefined ? undefined : BigInt(index) };
}
