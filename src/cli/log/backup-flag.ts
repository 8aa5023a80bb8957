import { access } from 'node:fs/promises';
import * as Flags from '@oclif/core/flags';
import { type LogLocation, openHistory } from '../../inspect/log/locate.ts';
import { loadForeign } from '../../inspect/open/foreign-files.ts';
import { createUsageError } from '../../lib/errors.ts';
import { createReadError } from '../../lib/fs-errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { getReadablePath } from './find-log.ts';

export const backupFlag = {
  backup: Flags.string({
    description: 'Also read older history from this backup of the same etcd cluster. Can be repeated.',
    helpValue: 'FILE',
    multiple: true,
    // Otherwise the arguments that follow would be read as backups.
    multipleNonGreedy: true,
  }),
};

/** Adds the files of `--backup` to a log of etcd. Errors: `usage`, `no-such-file`. */
export async function addBackups(location: LogLocation, names: readonly string[] = []): Promise<LogLocation> {
  if (names.length === 0) return location;
  if (openHistory(location) === undefined) throw createUsageError('--backup works only with etcd.');
  const { detectStateFormat, throwIfUnrecognizable } = await loadForeign();
  const backups = [];
  for (const name of names) {
    const path = await getReadablePath(name);
    await access(path).catch((cause: unknown) => Promise.reject(createReadError(name, cause)));
    await throwIfUnrecognizable(path, name);
    if ((await detectStateFormat(path)) !== location.segments[0].format?.database.format)
      throw createUsageError(`${name} is not an etcd backup.`, [suggest('log verify', [name])]);
    backups.push({ path, name });
  }
  return { ...location, backups };
}
