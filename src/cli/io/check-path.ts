import { existsSync } from 'node:fs';
import { isIPv4 } from 'node:net';
import { dirname, resolve } from 'node:path';
import { createUsageError } from '../../lib/errors.ts';
import { hasSecret, maskUrlPasswords } from '../../lib/text/secret-text.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { printWarning } from './paragraph.ts';

/** A shell does not expand `--dir=~/data`, and `docker --env-file` keeps quotes and variables. */
const UNEXPANDED_START = /^[~$"'“‘\s]/;

/** A variable, a command, a comment, or the rest of a line of an environment file. */
const UNEXPANDED_PART = /\$[\w{(]|%[A-Za-z_]\w+%|`|\s#|\p{Cc}|["'\s]$/u;

/**
 * The host or bucket of `s3://bucket`, `host:/path` or `user@host:path`, with what precedes it. A single letter would be
 * a drive on Windows.
 */
const ADDRESS_START = /^([a-z][a-z\d+.-]+:\/\/?|[\w.-]+@[\w.-]+:)\/*[^/]*/i;

/** `NAME@` and a time of day around the first colon, as in `raft@2027-01-04T01:45.snap`. */
const NAME_WITH_TIME = /^[\w.-]+@[\w.-]*(?:[01]\d|2[0-3]|(?<!\d)\d):[0-5]\d(?!\d)/;

/** `NAME@` and only digits and separators before the first colon, as in `raft@2027-01-24:0145.snap`. */
const NAME_WITH_DATE = /^[\w.-]+@\d[\d._T-]*:/;

/** In `me@nas-01:22/raft`, a host's name may end in what looks like an hour. A year or seconds rule that out. */
const POSSIBLE_HOST = /^[\w.-]+@(?![^:]*\d{4})[a-z][\w.-]*:(?!\d\d:\d\d)/i;

/** rclone and scp take `name:path` for an address, but it can also be an intended local name. */
const POSSIBLE_ADDRESS = /^[a-z][\w.-]+:[a-z]/i;

/** A command may parse the same path several times. */
const reportedPaths = new Set<string>();

/** Like `checkPath`, for a file or directory that the command creates. Throws `usage` for an address. */
export function checkDestination(path: string, alternatives: readonly string[] = []): string {
  const [start, scheme] = matchAddress(path);
  if (start === undefined) return checkPath(path);
  throw createUsageError(`raft writes only to local paths, not to ${scheme} addresses.`, [
    'Give a local path, then copy the result with another tool.',
    ...alternatives,
  ]);
}

/** Like `checkDestination`, for a backup or a snapshot. */
export function checkBackupDestination(path: string): string {
  return checkDestination(path, [`Or pipe a snapshot to your upload tool: ${suggest('snapshot save', ['-'])}`]);
}

/** Returns `path`, after a warning if it is probably not what the user meant. It is not refused: scripts may use it. */
export function checkPath(path: string): string {
  const warning = describeAddress(path) ?? describeUnexpanded(path);
  if (warning === undefined || reportedPaths.has(path)) return path;
  reportedPaths.add(path);
  printWarning(warning);
  return path;
}

function matchAddress(path: string): readonly string[] {
  const hasIpAddress = isIPv4(/@([^:]*):/.exec(path)?.[1] ?? '');
  const isTimestamped = !hasIpAddress && (NAME_WITH_TIME.test(path) || NAME_WITH_DATE.test(path));
  return isTimestamped ? [] : (ADDRESS_START.exec(path) ?? []);
}

function describeAddress(path: string): string | undefined {
  const [start] = matchAddress(path);
  const mayBeAddress = POSSIBLE_ADDRESS.test(path) || POSSIBLE_HOST.test(path);
  const isAddress = start === undefined ? mayBeAddress && !hasSecret(path) : existsSync(start);
  if (!isAddress) return undefined;
  const shown = maskUrlPasswords(path);
  return `raft uses only local paths, so ${shown} is on this host, at ${resolve(shown)}. Nothing is uploaded or downloaded.`;
}

function describeUnexpanded(path: string): string | undefined {
  const missingPart = findMissingPart(path);
  const isUnexpanded = missingPart !== '' && (UNEXPANDED_START.test(path) || UNEXPANDED_PART.test(missingPart));
  // CI systems often pass a key in place of its path, and the warning would print it.
  if (!isUnexpanded || hasSecret(path)) return undefined;
  return `The path ${JSON.stringify(path)} looks unexpanded, and does not exist yet. It is taken literally: ${resolve(path)}`;
}

function findMissingPart(path: string): string {
  let existing = path;
  while (!existsSync(existing) && dirname(existing) !== existing) existing = dirname(existing);
  return path.startsWith(existing) ? path.slice(existing.length) : path;
}
