import { RaftError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import type { PrefixOptions } from '../report/tally.ts';
import { measureFile } from '../source/foreign/disk-usage.ts';
import { detectStateFormat } from '../source/foreign/state-file.ts';
import type { DiskUsageReport } from '../source/log-source.ts';
import type { OnProgress } from '../source/progress.ts';

/** Measures a database or backup of a system such as etcd. Undefined for other files. Errors: `damaged`. */
export async function measureStateFile(
  path: string,
  onProgress?: OnProgress,
  options?: PrefixOptions,
): Promise<DiskUsageReport | undefined> {
  const format = await detectStateFormat(path);
  if (format === undefined) return undefined;
  const usage = await measureFile(path, format, onProgress, options);
  if (usage !== undefined) return usage;
  throw new RaftError('damaged', `${path} is damaged.`, { suggestions: [`raft log verify ${quoteShellArg(path)}`] });
}
