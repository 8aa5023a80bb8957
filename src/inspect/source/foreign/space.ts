import { dirname, join } from 'node:path';
import { RaftError } from '../../../lib/errors.ts';
import { quoteShellArg } from '../../../lib/text/shell-word.ts';
import type { Reading } from '../../../logfmt/window.ts';
import type { StateFormat } from '../../systems/log-format.ts';
import type { LogLocation } from '../locate.ts';
import type { SpaceReport } from '../log-source.ts';
import { logBytes, type OnProgress } from '../progress.ts';
import { readFile } from './server-files.ts';
import { stateFormatOf } from './state-file.ts';

/** What takes the space in a log and in the state beside it. Undefined without such a state, or if it cannot be read. */
export async function spaceBeside(
  location: LogLocation,
  onProgress?: OnProgress,
): Promise<SpaceReport | undefined> {
  const { path, format } = location.segments[0];
  if (format?.state === undefined) return undefined;
  const file = join(dirname(path), format.state.path);
  // The log can be counted without it.
  const space = await measured(file, format.state.format, onProgress).catch(() => undefined);
  return space && { ...space, parts: [{ name: 'log', bytes: await logBytes(location) }, ...space.parts] };
}

/** What takes the space in a database or a backup of another system. Undefined for other files. Errors: `damaged`. */
export async function spaceInFile(path: string, onProgress?: OnProgress): Promise<SpaceReport | undefined> {
  const format = await stateFormatOf(path);
  if (format === undefined) return undefined;
  const space = await measured(path, format, onProgress);
  if (space !== undefined) return space;
  throw new RaftError('damaged', `${path} is damaged.`, {
    suggestions: [`raft log verify ${quoteShellArg(path)}`],
  });
}

async function measured(
  file: string,
  format: StateFormat,
  onProgress: OnProgress = () => {},
): Promise<SpaceReport | undefined> {
  const space = await readFile(file, (bytes) => reported(format.space(bytes), bytes, onProgress));
  return space && { file, ...space };
}

/** Reports how much was read. Some parts are read again, so the end can come late. */
function* reported<T>(reading: Reading<T>, totalBytes: number, onProgress: OnProgress): Reading<T> {
  let doneBytes = 0;
  let step = reading.next();
  while (step.done !== true) {
    doneBytes = Math.min(totalBytes, doneBytes + step.value.length);
    onProgress(doneBytes, totalBytes);
    step = reading.next(yield step.value);
  }
  return step.value;
}
