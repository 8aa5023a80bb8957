import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { createServerFiles, listDirectory } from '../../inspect/log/foreign/server-files.ts';
import { type LogLocation, locateLog, type SegmentFile } from '../../inspect/log/locate.ts';
import { readBytes } from '../../inspect/log/log-file.ts';
import { readFileSize } from '../../inspect/log/progress.ts';
import { createUnreadableLogError } from '../../inspect/log/read-error.ts';
import type { ForeignFormat, LogFileLayout, MissingLogCase } from '../../inspect/model/log-format.ts';
import { assert } from '../../lib/assert.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { maxBigInt } from '../../lib/math.ts';
import { BOLT_HEAD_BYTES } from '../containers/bbolt-pages.ts';
import { ETCD_LOG_FORMAT } from '../etcd/system.ts';
import { FOREIGN_FORMATS, MISSING_LOG_CASES } from './formats.ts';

/** Locates a foreign log (etcd, Consul, Nomad, Vault) at `path`, or else a native one with `locateLog`. */
export async function detectLog(path: string): Promise<LogLocation> {
  for (const format of FOREIGN_FORMATS) {
    const location =
      format.layout === undefined
        ? await locateSingleFileLog(path, format)
        : await locateSegmentedLog(path, format, format.layout);
    if (location?.kind === 'directory') return { ...location, relocate: () => detectLog(path) };
    if (location !== undefined) return location;
  }
  // An empty log file counts as a missing log. The server's data directory is `../..` from the file.
  if (FOREIGN_FORMATS.some(({ fileName }) => fileName === basename(path)) && (await readFileSize(path)) === 0)
    await throwIfServerLacksLog(join(path, '../..'));
  return await locateLog(path).catch(async (error: unknown) => {
    await throwIfServerLacksLog(path);
    if (existsSync(join(path, 'client/state.db')) && !existsSync(join(path, 'server')))
      throw new RaftError('no-such-file', `${path} is the data directory of a Nomad client, which has no Raft log.`, {
        suggestions: ['Pass the data directory of a Nomad server.'],
      });
    throw error;
  });
}

/** Locates the log of the etcd member in `path`, which runs with `--wal-dir`. Errors: `no-such-file`. */
export async function locateLogOnOtherDisk(path: string, walDirectory: string): Promise<LogLocation> {
  const { layout } = ETCD_LOG_FORMAT;
  assert(layout !== undefined, 'a WAL has several files');
  const log = await locateSegmentedLog(walDirectory, ETCD_LOG_FORMAT, layout);
  if (log?.kind !== 'directory')
    throw new RaftError('no-such-file', `${walDirectory} is not a directory with log files of etcd.`, {
      suggestions: ['Check the path. If the log is lost, leave out --wal-dir.'],
    });
  await readdir(path).catch((error: unknown) => Promise.reject(createUnreadableLogError(path, error)));
  // `path` may be a copy of the directory `member`.
  const defaultDirectory = join(path, existsSync(join(path, 'snap')) ? 'wal' : 'member/wal');
  const snapshotIndex = await findSnapshotIndex(defaultDirectory, layout);
  const isElsewhere = resolve(defaultDirectory) !== resolve(dirname(log.segments[0].path));
  const relocate = () => locateLogOnOtherDisk(path, walDirectory);
  return { ...log, path, snapshotIndex, relocate, ...(isElsewhere && { defaultDirectory }) };
}

async function findSnapshotIndex(logDirectory: string, layout: LogFileLayout): Promise<bigint> {
  const snapshots = await listDirectory(join(logDirectory, layout.snapshotDirectory)).catch(() => []);
  return snapshots.map((name) => layout.parseSnapshotIndex(name) ?? 0n).reduce(maxBigInt, 0n);
}

/** Recognizes the system of a data directory that has no log. */
export function findMissingLogCase(path: string): MissingLogCase | undefined {
  return MISSING_LOG_CASES.find(({ file }) => existsSync(join(path, file)));
}

/** Called when `path` has no log. Throws, with recovery advice, if `path` looks like a foreign data directory. */
async function throwIfServerLacksLog(path: string): Promise<void> {
  const missingLogCase = findMissingLogCase(path);
  if (missingLogCase === undefined) return;
  const { file, isSafeToStart, suggestRecovery } = missingLogCase;
  const [code, message] = isSafeToStart
    ? (['no-such-file', `The server in ${path} has no log.`] as const)
    : (['damaged', `${path} has ${file}, but no log.`] as const);
  const suggestions = await suggestRecovery(createServerFiles(join(path, dirname(file))));
  throw new RaftError(code, message, { suggestions });
}

async function locateSingleFileLog(path: string, format: ForeignFormat): Promise<LogLocation | undefined> {
  for (const relativePath of format.logPaths) {
    const file = join(path, relativePath);
    const head = await readFileHead(file);
    // A non-empty file with the name of a log is accepted even if its start is damaged.
    const hasLogName = head.length > 0 && basename(file) === format.fileName;
    if (!format.matchesFileHeader(head) && !hasLogName) continue;
    const segment = { path: file, name: basename(file), firstIndex: undefined, format };
    return { kind: 'file', path, segments: [segment], end: 'last' };
  }
  return undefined;
}

/** Locates a log that is stored in several segment files. `path` may also name just one of them. */
async function locateSegmentedLog(
  path: string,
  format: ForeignFormat,
  layout: LogFileLayout,
): Promise<LogLocation | undefined> {
  const toSegment = (filePath: string): SegmentFile => {
    const name = basename(filePath);
    return { path: filePath, name, firstIndex: layout.parseFirstIndex(name), format };
  };
  const listSegmentFiles = async (directory: string) =>
    (await listDirectory(directory))
      .filter((name) => layout.parseFirstIndex(name) !== undefined)
      .sort()
      .map((name) => toSegment(join(directory, name)));
  for (const relativePath of format.logPaths) {
    const [first, ...rest] = await listSegmentFiles(join(path, relativePath));
    if (first === undefined) continue;
    const snapshotIndex = await findSnapshotIndex(join(path, relativePath), layout);
    return { kind: 'directory', path, segments: [first, ...rest], end: 'last', snapshotIndex };
  }
  const givenSegment = toSegment(path);
  if (givenSegment.firstIndex === undefined && !format.matchesFileHeader(await readFileHead(path))) return undefined;
  const siblings = givenSegment.firstIndex === undefined ? [] : await listSegmentFiles(dirname(resolve(path)));
  const hasLaterSegment = siblings.some(({ name }) => name > givenSegment.name);
  return { kind: 'file', path, segments: [givenSegment], end: hasLaterSegment ? 'earlier' : 'last' };
}

/** Returns no bytes on any error except `not-permitted`: an inaccessible log must not be reported as missing. */
async function readFileHead(path: string): Promise<Uint8Array> {
  try {
    return await readBytes(path, 0, BOLT_HEAD_BYTES);
  } catch (error) {
    if (toRaftError(error).code === 'not-permitted') throw error;
    return new Uint8Array(0);
  }
}
