import { dirname, join } from 'node:path';
import { RaftError } from '../../../lib/errors.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import type { StateFormat } from '../../systems/log-format.ts';
import type { LogLocation } from '../locate.ts';
import type { SpaceReport } from '../log-source.ts';
import { type OnProgress, readLogSize } from '../progress.ts';
import { runFileReader } from './server-files.ts';
import { detectStateFormat } from './state-file.ts';

/**
 * Breaks down the disk usage of a log and of the state database next to it. Returns undefined if there is no such
 * database, or if it is unreadable.
 */
export async function measureLogAndState(
  location: LogLocation,
  onProgress?: OnProgress,
): Promise<SpaceReport | undefined> {
  const { path, format } = location.segments[0];
  if (format?.state === undefined) return undefined;
  const file = join(dirname(path), format.state.path);
  // Ignore errors: log statistics do not need the database.
  const space = await measureFile(file, format.state.format, onProgress).catch(() => undefined);
  return space && { ...space, parts: [{ name: 'log', bytes: await readLogSize(location) }, ...space.parts] };
}

/** Breaks down the disk usage of a foreign database or backup. Returns undefined for other files. Errors: `damaged`. */
export async function measureStateFile(
  path: string,
  onProgress?: OnProgress,
): Promise<SpaceReport | undefined> {
  const format = await detectStateFormat(path);
  if (format === undefined) return undefined;
  const space = await measureFile(path, format, onProgress);
  if (space !== undefined) return space;
  throw new RaftError('damaged', `${path} is damaged.`, {
    suggestions: [`raft log verify ${quoteShellArg(path)}`],
  });
}

async function measureFile(
  file: string,
  format: StateFormat,
  onProgress: OnProgress = () => {},
): Promise<SpaceReport | undefined> {
  const space = await runFileReader(file, (bytes) =>
    withProgress(format.readSpace(bytes), bytes, onProgress),
  );
  return space && { file, ...space };
}

/**
 * Wraps a reader to report its progress. Some ranges are read twice, so progress can reach 100% before the reader
 * finishes.
 */
function* withProgress<T>(reading: ReadSteps<T>, totalBytes: number, onProgress: OnProgress): ReadSteps<T> {
  let doneBytes = 0;
  let step = reading.next();
  while (step.done !== true) {
    doneBytes = Math.min(totalBytes, doneBytes + step.value.length);
    onProgress(doneBytes, totalBytes);
    step = reading.next(yield step.value);
  }
  return step.value;
}
