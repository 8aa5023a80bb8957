import { readdir } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { RaftError } from '../../../lib/errors.ts';
import { isNotFoundError } from '../../../lib/fs-errors.ts';
import { toSlashPath } from '../../../lib/sys/platform/files.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import type { RereadValue } from '../../model/foreign-replay.ts';
import type { LogLocation, ServerFiles } from '../../model/log-format.ts';
import { LogFile } from '../log-file.ts';
import { createUnreadableLogError } from '../read-error.ts';
import { createFileRereader, throwIfHeapIsFull } from './bounded-memory.ts';

/**
 * Gives the parser of a foreign log (etcd, Consul, Nomad, Vault) read access to the server's other files, by paths
 * relative to `directory`. Errors: `not-permitted`, `disk-failed`; `too-large` for a file over `fileBytesMax`.
 */
export function createServerFiles(directory: string, fileBytesMax: number = Number.POSITIVE_INFINITY): ServerFiles {
  return {
    // The parsers recognize a server's layout by patterns such as `member/wal`.
    directory: toSlashPath(directory),
    absoluteDirectory: toSlashPath(resolve(directory)),
    list: (path) => listDirectory(join(directory, path)),
    read: async (path, createParser) =>
      await runFileParser(join(directory, path), (fileBytes, reread) => {
        if (fileBytes > fileBytesMax) throw new RaftError('too-large', `${path} has more than ${fileBytesMax} bytes.`);
        return createParser(fileBytes, reread);
      }),
  };
}

/** Like `createServerFiles` for the directory of a log. If that is on another disk, `..` is in the data directory. */
export function createLogFiles({ segments, defaultDirectory }: LogLocation, fileBytesMax?: number): ServerFiles {
  const log = createServerFiles(dirname(segments[0].path), fileBytesMax);
  if (defaultDirectory === undefined) return log;
  const others = createServerFiles(defaultDirectory, fileBytesMax);
  const choose = (path: string) => (path.startsWith('..') ? others : log);
  return {
    ...others,
    walDirectory: log.directory,
    list: (path) => choose(path).list(path),
    read: (path, createParser) => choose(path).read(path, createParser),
  };
}

/**
 * Runs a parser against a file and returns its result. The parser is a generator that yields the byte ranges that it
 * needs. Returns undefined if the file does not exist. Errors: `not-permitted`, `disk-failed`, `too-large`.
 */
export async function runFileParser<T>(
  path: string,
  createParser: (fileBytes: number, reread: RereadValue) => ReadSteps<T>,
): Promise<T | undefined> {
  await using file = await LogFile.open(path).catch((error: unknown) => {
    if (error instanceof RaftError && error.code === 'no-such-file') return undefined;
    throw error;
  });
  if (file === undefined) return undefined;
  const parser = createParser((await file.readSizeAndMtime()).bytes, createFileRereader(path));
  let step = parser.next();
  while (step.done !== true) {
    throwIfHeapIsFull();
    step = parser.next(await file.read(step.value.position, step.value.length));
  }
  return step.value;
}

/** Lists the names in a directory, or none if it does not exist. Errors: `not-permitted`, `disk-failed`. */
export async function listDirectory(directory: string): Promise<readonly string[]> {
  return await readdir(directory).catch((error: unknown) => {
    if (isNotFoundError(error)) return [];
    throw createUnreadableLogError(directory, error);
  });
}
