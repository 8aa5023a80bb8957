import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { maxBigInt } from '../../lib/bigint.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { isNotFoundError } from '../../lib/fs-errors.ts';
import { BOLT_HEAD_BYTES } from '../../logfmt/containers/bbolt-pages.ts';
import { FOREIGN_FORMATS, WITHOUT_LOG } from '../systems/formats.ts';
import type { FileNames, ForeignFormat } from '../systems/log-format.ts';
import { serverFiles } from './foreign/server-files.ts';
import { type LogLocation, locateLog, type SegmentFile } from './locate.ts';
import { readBytes } from './log-file.ts';
import { fileBytes } from './progress.ts';
import { unreadableLog } from './unreadable.ts';

/** Finds a log as `locateLog` does, or one that another system has written. */
export async function locateAnyLog(path: string): Promise<LogLocation> {
  for (const format of FOREIGN_FORMATS) {
    const found =
      format.names === undefined
        ? await locateFile(path, format)
        : await locateFiles(path, format, format.names);
    if (found !== undefined) return found;
  }
  if (FOREIGN_FORMATS.some(({ file }) => file === basename(path)) && (await fileBytes(path)) === 0)
    await refuseWithoutLog(join(path, '../..'));
  return await locateLog(path).catch(async (error: unknown) => {
    await refuseWithoutLog(path);
    throw error;
  });
}

/** Throws if a directory is that of a server whose log is gone. */
async function refuseWithoutLog(path: string): Promise<void> {
  const server = WITHOUT_LOG.find(({ file }) => existsSync(join(path, file)));
  if (server === undefined) return;
  const { file, isHarmless, advice } = server;
  const [code, message] = isHarmless
    ? (['no-such-file', `The server in ${path} has no log.`] as const)
    : (['damaged', `${path} has ${file}, but no log.`] as const);
  const suggestions = await advice(serverFiles(join(path, dirname(file))));
  throw new RaftError(code, message, { suggestions });
}

/** A log in a single file. */
async function locateFile(path: string, format: ForeignFormat): Promise<LogLocation | undefined> {
  for (const place of format.places) {
    const file = join(path, place);
    const head = await headOf(file);
    const isDamaged = head.length > 0 && basename(file) === format.file;
    if (!format.isStart(head) && !isDamaged) continue;
    const segment = { path: file, name: basename(file), firstIndex: undefined, format };
    return { kind: 'file', path, segments: [segment], end: 'last' };
  }
  return undefined;
}

/** A log in several files, or one of them. */
async function locateFiles(
  path: string,
  format: ForeignFormat,
  names: FileNames,
): Promise<LogLocation | undefined> {
  const fileAt = (file: string): SegmentFile => {
    const name = basename(file);
    return { path: file, name, firstIndex: names.firstIndex(name), format };
  };
  const filesIn = async (directory: string) =>
    (await namesIn(directory))
      .filter((name) => names.firstIndex(name) !== undefined)
      .sort()
      .map((name) => fileAt(join(directory, name)));
  for (const place of format.places) {
    const [first, ...rest] = await filesIn(join(path, place));
    if (first === undefined) continue;
    const snapshots = await namesIn(join(path, place, names.snapshots)).catch(() => []);
    const snapshotIndex = snapshots.map((name) => names.snapshotIndex(name) ?? 0n).reduce(maxBigInt, 0n);
    return { kind: 'directory', path, segments: [first, ...rest], end: 'last', snapshotIndex };
  }
  const file = fileAt(path);
  if (file.firstIndex === undefined && !format.isStart(await headOf(path))) return undefined;
  const beside = file.firstIndex === undefined ? [] : await filesIn(dirname(resolve(path)));
  const isEarlier = beside.some(({ name }) => name > file.name);
  return { kind: 'file', path, segments: [file], end: isEarlier ? 'earlier' : 'last' };
}

/** The files in a directory; none if there is no such directory. Errors: `not-permitted`, `disk-failed`. */
async function namesIn(directory: string): Promise<readonly string[]> {
  return await readdir(directory).catch((error: unknown) => {
    if (isNotFoundError(error)) return [];
    throw unreadableLog(directory, error);
  });
}

/**
 * The first bytes of a file, enough for each format; none if it cannot be read, as a directory. Errors: `not-permitted`,
 * because a log that may not be read is not missing.
 */
async function headOf(path: string): Promise<Uint8Array> {
  try {
    return await readBytes(path, 0, BOLT_HEAD_BYTES);
  } catch (error) {
    if (toRaftError(error).code === 'not-permitted') throw error;
    return new Uint8Array(0);
  }
}
