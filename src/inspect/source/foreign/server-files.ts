import { readdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { RaftError } from '../../../lib/errors.ts';
import { isNotFoundError } from '../../../lib/fs-errors.ts';
import type { Reading } from '../../../logfmt/window.ts';
import type { ServerFiles } from '../../systems/log-format.ts';
import { LogFile } from '../log-file.ts';
import { unreadableLog } from '../unreadable.ts';

/** The files around the log in a directory. Errors: `not-permitted`, `disk-failed`; `too-large` for a file over `bytesMax`. */
export function serverFiles(directory: string, bytesMax: number = Number.POSITIVE_INFINITY): ServerFiles {
  return {
    directory,
    absoluteDirectory: resolve(directory),
    list: async (path) => {
      const wanted = join(directory, path);
      return await readdir(wanted).catch((error: unknown) => {
        if (isNotFoundError(error)) return [];
        throw unreadableLog(wanted, error);
      });
    },
    read: async (path, reading) =>
      await readFile(join(directory, path), (fileBytes) => {
        if (fileBytes > bytesMax)
          throw new RaftError('too-large', `${path} has more than ${bytesMax} bytes.`);
        return reading(fileBytes);
      }),
  };
}

/** Runs a computation over a file. Undefined if there is no such file. Errors: `not-permitted`, `disk-failed`. */
export async function readFile<T>(
  path: string,
  reading: (fileBytes: number) => Reading<T>,
): Promise<T | undefined> {
  const file = await LogFile.open(path).catch((error: unknown) => {
    if (error instanceof RaftError && error.code === 'no-such-file') return undefined;
    throw error;
  });
  if (file === undefined) return undefined;
  try {
    const computation = reading((await file.version()).bytes);
    let step = computation.next();
    while (step.done !== true)
      step = computation.next(await file.read(step.value.position, step.value.length));
    return step.value;
  } finally {
    await file[Symbol.asyncDispose]();
  }
}
