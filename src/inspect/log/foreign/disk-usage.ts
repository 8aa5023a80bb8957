import { dirname } from 'node:path';
import type { ReadSteps } from '../../../logfmt/window.ts';
import type { StateFormat } from '../../model/log-format.ts';
import type { PrefixOptions } from '../../model/tally.ts';
import { type LogLocation, resolveBesideLog } from '../locate.ts';
import type { DiskUsageReport } from '../log-source.ts';
import { type OnProgress, readLogSize } from '../progress.ts';
import { createServerFiles, runFileParser } from './server-files.ts';

/** Breaks down the disk usage of a log and the database next to it. Undefined without a readable database. */
export async function measureLogAndDatabase(
  location: LogLocation,
  onProgress?: OnProgress,
  options?: PrefixOptions,
): Promise<DiskUsageReport | undefined> {
  const { format } = location.segments[0];
  if (format === undefined) return undefined;
  const file = resolveBesideLog(location, format.database.path);
  // Ignore errors: log statistics do not need the database.
  const usage = await measureFile(file, format.database.format, onProgress, options).catch(() => undefined);
  return usage && { ...usage, parts: [{ name: 'log', bytes: await readLogSize(location) }, ...usage.parts] };
}

export async function measureFile(
  file: string,
  format: StateFormat,
  onProgress: OnProgress = () => {},
  options?: PrefixOptions,
): Promise<DiskUsageReport | undefined> {
  const flags = await format.findClientFlags?.(createServerFiles(dirname(file)));
  const usage = await runFileParser(file, (bytes) =>
    withProgress(format.readDiskUsage(bytes, flags, options), bytes, onProgress),
  );
  return usage && { file, ...usage };
}

/** Reports the bytes that a parser reads as progress. A parser may reread bytes, so progress can reach 100% early. */
function* withProgress<T>(steps: ReadSteps<T>, totalBytes: number, onProgress: OnProgress): ReadSteps<T> {
  let doneBytes = 0;
  let step = steps.next();
  while (step.done !== true) {
    doneBytes = Math.min(totalBytes, doneBytes + step.value.length);
    onProgress(doneBytes, totalBytes);
    step = steps.next(yield step.value);
  }
  return step.value;
}
