// Lets other commands warn of what `raft log verify` would report. A verification reads every file again, so it runs
// only after a sign of damage. It has the last word, because a running server can show such signs too.

import { RaftError } from '../../lib/errors.ts';
import { UNUSED_SNAPSHOT_CHECK_BYTES_MAX } from '../../lib/limits.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { createLogSource } from './create-source.ts';
import { createLogFiles } from './foreign/server-files.ts';
import { getDataDirectory, type LogLocation, listLogArguments, openHistory } from './locate.ts';
import { readFileSize } from './progress.ts';
import { listSnapshotFiles, verifySnapshotFile } from './snapshot-file.ts';

/** Returns a warning, or undefined. Call it after reading the log, and pass whether that met a sign of damage. */
export async function findDamage(location: LogLocation, isSuspect = false): Promise<string | undefined> {
  try {
    if (!isSuspect && !(await isSavedStateSuspect(location))) return undefined;
    const reports = createLogSource(location).verify({ writerStatus: 'unknown' });
    for (;;) {
      const { done, value } = await reports.next();
      if (done === true) return value.ok ? undefined : formatDamageWarning(location);
      if ('suspectTail' in value) return formatDamageWarning(location);
      if ('snapshotOf' in value && !value.ok)
        return `The snapshot ${value.file} is damaged. See ${suggest('log verify', listLogArguments(location))}.`;
    }
  } catch (error) {
    // A file that the command does not need must not make it fail.
    if (!(error instanceof RaftError)) throw error;
    return error.code === 'damaged' ? formatDamageWarning(location) : undefined;
  }
}

/** Whether the log's own files have fatal damage. A torn or suspect tail is none, nor is damage beside the log. */
export async function hasDamagedEntries(location: LogLocation): Promise<boolean> {
  for await (const report of createLogSource(location).verify({ writerStatus: 'unknown' }))
    if (!report.ok && !('snapshotOf' in report)) return true;
  return false;
}

export function formatDamageWarning(location: LogLocation): string {
  return `${location.path} is damaged or incomplete. See ${suggest('log verify', listLogArguments(location))}.`;
}

async function isSavedStateSuspect(location: LogLocation): Promise<boolean> {
  const { format } = location.segments[0];
  if (format === undefined) return await isNativeSnapshotSuspect(location);
  const [newest] = (await format.listSavedStates?.(createLogFiles(location))) ?? [];
  return (await (openHistory(location) ?? newest)?.isSuspect?.()) === true;
}

async function isNativeSnapshotSuspect(location: LogLocation): Promise<boolean> {
  const directory = location.kind === 'directory' ? getDataDirectory(location) : undefined;
  for (const { path } of directory === undefined ? [] : await listSnapshotFiles(directory)) {
    if ((await readFileSize(path)) > UNUSED_SNAPSHOT_CHECK_BYTES_MAX) continue;
    if ((await verifySnapshotFile(path).catch(() => undefined)) === undefined) return true;
  }
  return false;
}
