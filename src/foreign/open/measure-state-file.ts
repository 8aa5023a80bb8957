import { measureFile } from '../../inspect/log/foreign/disk-usage.ts';
import type { DiskUsageReport } from '../../inspect/log/log-source.ts';
import type { OnProgress } from '../../inspect/log/progress.ts';
import type { PrefixOptions } from '../../inspect/model/tally.ts';
import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { detectStateFormat } from './state-file.ts';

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
  throw new RaftError('damaged', `${path} is damaged.`, { suggestions: [suggest('log verify', [path])] });
}
