// Arguments and flag parsers of the `raft backup` commands.

import { existsSync } from 'node:fs';
import { parseNodeUrls } from '../../client/addresses.ts';
import { createUsageError } from '../../lib/errors.ts';
import { getDefaultScheme } from '../../lib/node-url.ts';
import { checkBackupDestination } from '../../lib/sys/check-path.ts';
import { getTlsFilesFromEnv, type ServerFlags } from '../cluster/cluster-flags.ts';
import { requiredArgument } from '../flags/arguments.ts';
import { parseDurationMs } from '../flags/duration.ts';
import { parseDirectory } from '../flags/parse-values.ts';

export const backupArgument = { backup: requiredArgument('The backup directory.', parseDirectory) };
export const backupDestinationArgument = {
  backup: requiredArgument('The backup directory. Its parent must exist.', (text) =>
    parseDirectory(checkBackupDestination(text)),
  ),
};

const RETENTION_MS_MIN = 1_000;

/**
 * Parses `--keep` to milliseconds. The unit is required: other flags read a bare number as seconds, which here would
 * delete nearly the entire backup.
 */
export function parseRetentionMs(text: string): number {
  const keepMs = parseDurationMs(text.trim()) ?? 0;
  if (keepMs >= RETENTION_MS_MIN && Number.isSafeInteger(keepMs)) return keepMs;
  throw createUsageError(`Expected a time of at least 1s with a unit, such as 12h, 7d, 2w or 6mo, not "${text}".`);
}

/** Parses a cluster directory or node addresses. Text with a colon counts as addresses unless that path exists. */
export function parseClusterTarget(text: string, tls: ServerFlags['tls']): ServerFlags {
  if (existsSync(text) || !text.includes(':')) return { dir: parseDirectory(text), tls };
  return { server: parseNodeUrls(text, getDefaultScheme(tls ?? getTlsFilesFromEnv())), tls };
}
