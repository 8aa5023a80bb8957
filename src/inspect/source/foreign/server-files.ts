import { readdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { RaftError } from '../../../lib/errors.ts';
import { isNotFoundError } from '../../../lib/fs-errors.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import type { ServerFiles } from '../../systems/log-format.ts';
import { LogFile } from '../log-file.ts';
import { createUnreadableLogError } from '../read-error.ts';

/**
 * Gives a format read access to the files around its log directory. Errors: `not-permitted`, `disk-failed`;
 * `too-large` for a file over `bytesMax`.
 */
export function createServerFiles(
  directory: string,
  bytesMax: number = Number.POSITIVE_INFINITY,
): ServerFiles {
  return {
    directory,
    absoluteDirectory: resolve(directory),
    list: async (path) => {
      const wanted = join(directory, path);
      return await readdir(wanted).catch((error: unknown) => {
        if (isNotFoundError(error)) return [];
        throw createUnreadableLogError(wanted, error);
      });
    },
    read: async (path, reading) =>
      await runFileReader(join(directory, path), (fileBytes) => {
        if (fileBytes > bytesMax)
          throw new RaftError('too-large', `${path} has more than ${bytesMax} bytes.`);
        return reading(fileBytes);
      }),
  };
}

/**
 * Runs a reader, a generator that requests byte ranges, against a file and returns its result. Returns undefined if
 * the file does not exist. Errors: `not-permitted`, `disk-failed`.
 */
export async function runFileReader<T>(
  path: string,
  createReader: (fileBytes: number) => ReadSteps<T>,
): Promise<T | undefined> {
  const file = await LogFile.open(path).catch((error: unknown) => {
    if (error instanceof RaftError && error.code === 'no-such-file') return undefined;
    throw error;
  });
  if (file === undefined) return undefined;
  try {
    const reader = createReader((await file.readVersion()).bytes);
    let step = reader.next();
    while (step.done !== true) step = reader.next(await file.read(step.value.position, step.value.length));
    return step.value;
  } finally {
    await file[Symbol.asyncDispose]();
  }
}
