import type { Dirent, Stats } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { RaftError } from '../../lib/errors.ts';
import { isNotFoundError } from '../../lib/fs-errors.ts';
import type { ForeignFormat } from '../systems/log-format.ts';
import { snapshotsIn } from './snapshot-file.ts';
import { unreadableLog } from './unreadable.ts';

export interface SegmentFile {
  readonly path: string;
  /** The name without the directory. */
  readonly name: string;
  /** The first index according to the name of the file; undefined if the name is not that of a segment. */
  readonly firstIndex: bigint | undefined;
  /** Replaces the path in reports, if that says nothing to the user. */
  readonly shownAs?: string;
  /** Only if another system has written it. */
  readonly format?: ForeignFormat;
}

/** A single log file, or the segments of a data directory in order. */
export interface LogLocation {
  readonly kind: 'file' | 'directory';
  /** The path that the user gave. */
  readonly path: string;
  readonly segments: readonly [SegmentFile, ...SegmentFile[]];
  /**
   * Whether the last of these segments is the last one of the log, whose tail may be torn. It is `earlier` if the user
   * gave the path of another segment.
   */
  readonly end: 'last' | 'earlier';
  /** The newest snapshot of the data directory has the state after this index, so the log may begin anywhere before. */
  readonly snapshotIndex?: bigint;
  /** The selection left out earlier segments. */
  readonly isPart?: true;
}

/** The subdirectory of a data directory with the segments. */
export const LOG_DIRECTORY = 'log';

/** A segment is named by its first index, with twenty digits. */
const SEGMENT_NAME = /^([0-9]{20})\.log$/;

/**
 * Finds a log by the path of a log file, a data directory, or the `log` directory in it. Errors: `no-such-file`,
 * `not-permitted`, `disk-failed`.
 */
export async function locateLog(path: string): Promise<LogLocation> {
  const found = await statOf(path);
  if (found.isFile()) {
    const segment = segmentFile(path);
    return { kind: 'file', path, segments: [segment], end: await roleOf(segment) };
  }
  if (!found.isDirectory()) {
    throw new RaftError('no-such-file', `${path} is neither a file nor a directory.`, {
      suggestions: ['Copy the data to a file first.'],
    });
  }
  const inside = await segmentsIn(join(path, LOG_DIRECTORY));
  const [first, ...rest] = inside.length > 0 ? inside : await segmentsIn(path);
  if (first === undefined) {
    throw new RaftError('no-such-file', `The directory ${path} contains no log.`, {
      suggestions: [
        `A data directory has its log in ${LOG_DIRECTORY}/00000000000000000001.log and later files.`,
      ],
    });
  }
  const location = { kind: 'directory', path, segments: [first, ...rest], end: 'last' } as const;
  const newest = (await snapshotsIn(dataDirectoryOf(location) ?? path)).at(-1);
  return newest === undefined ? location : { ...location, snapshotIndex: newest.index };
}

/** The segments in a directory, in order; none if the directory does not exist. */
export async function segmentsIn(directory: string): Promise<readonly SegmentFile[]> {
  let items: readonly Dirent[];
  try {
    items = await readdir(directory, { withFileTypes: true });
  } catch (error) {
    if (isNotFoundError(error)) return [];
    throw unreadableLog(directory, error);
  }
  return items
    .filter((item) => item.isFile())
    .map((item) => segmentFile(join(directory, item.name)))
    .filter(({ firstIndex }) => firstIndex !== undefined)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** The segments that are in a directory now, from `first` on. A node adds segments, and truncation can remove some. */
export async function segmentsFrom(first: SegmentFile): Promise<readonly SegmentFile[]> {
  if (first.firstIndex === undefined) return [first];
  return (await segmentsIn(dirname(first.path))).filter(({ name }) => name >= first.name);
}

/** The data directory of a log; undefined for a single file. */
export function dataDirectoryOf(location: LogLocation): string | undefined {
  const directory = dirname(resolve(location.segments[0].path));
  return basename(directory) === LOG_DIRECTORY ? dirname(directory) : undefined;
}

/** Whether a segment is the last one in its directory. A file with another name is a log of its own. */
export async function roleOf(segment: SegmentFile): Promise<'last' | 'earlier'> {
  if (segment.firstIndex === undefined) return 'last';
  const beside = await segmentsIn(dirname(segment.path));
  return beside.some(({ name }) => name > segment.name) ? 'earlier' : 'last';
}

function segmentFile(path: string): SegmentFile {
  const name = basename(path);
  const firstIndex = BigInt(SEGMENT_NAME.exec(name)?.[1] ?? 0);
  const isIndex = firstIndex >= 1n && firstIndex <= BigInt(Number.MAX_SAFE_INTEGER);
  return { path, name, firstIndex: isIndex ? firstIndex : undefined };
}

async function statOf(path: string): Promise<Stats> {
  try {
    return await stat(path);
  } catch (error) {
    throw unreadableLog(path, error);
  }
}
