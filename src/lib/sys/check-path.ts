// Refuses to write to a local path that was meant for another host, or for a shell to expand.

import { existsSync } from 'node:fs';
import { isIPv4 } from 'node:net';
import { dirname } from 'node:path';
import { createUsageError } from '../errors.ts';
import { suggest } from '../text/suggestion.ts';

/** A shell does not expand `--dir=~/data`, and `docker --env-file` keeps quotes and variables. */
const UNEXPANDED_START = /^[~$"'“‘\s]/;

/** A variable, a command, a comment, or the rest of a line of an environment file. */
const UNEXPANDED_PART = /\$[\w{(]|%[A-Za-z_]\w+%|`|\s#|\p{Cc}|["'\s]$/u;

/** As for scp and rclone, a colon before any slash ends a host or scheme. A single letter is a drive on Windows. */
const ADDRESS_START = /^(?:[\w.@+-]{2,}|(?:[\w.-]+@)?\[[\da-f:]+\]):(?:\/\/)?/i;

/** The first colon is in a time of day, or between a date and a number, as in `raft@2027-01-04T01:45.snap`. */
const NAME_WITH_TIME = /^[^:]*(?:(?:[01]\d|2[0-3]|(?<!\d)\d):[0-5]\d(?!\d)|\d{4}[\d._T-]{4,}:\d)/;

/** In `me@nas-01:22/raft`, a host's name may end in what looks like an hour. A year or seconds rule that out. */
const POSSIBLE_HOST = /^[\w.-]+@(?![^:]*\d{4})[a-z][\w.-]*:(?!\d\d:\d\d)/i;

const LITERAL_SUGGESTION = 'For a local path with exactly this name, write a relative path that begins with ./';

/** Returns the path of a file or directory to create, or throws `usage`. Errors omit the path, which may be a secret. */
export function checkDestination(path: string, alternatives: readonly string[] = []): string {
  if (path.startsWith('./')) return path;
  const [address] = ADDRESS_START.exec(path) ?? [];
  if (address !== undefined && !hasTimestamp(path))
    throw createUsageError(`raft writes only to local paths, not to ${address} addresses.`, [
      'Give a local path, then copy the result with another tool.',
      ...alternatives,
      LITERAL_SUGGESTION,
    ]);
  const [unexpanded] = UNEXPANDED_START.exec(path) ?? UNEXPANDED_PART.exec(findMissingPart(path)) ?? [];
  if (unexpanded === undefined) return path;
  throw createUsageError(`The path has ${JSON.stringify(unexpanded)}, which raft does not expand or remove.`, [
    'Write out the full path.',
    LITERAL_SUGGESTION,
  ]);
}

/** Like `checkDestination`, for a backup or a snapshot. */
export function checkBackupDestination(path: string): string {
  return checkDestination(path, [`Or pipe a snapshot to your upload tool: ${suggest('snapshot save', ['-'])}`]);
}

/** Like `checkDestination`, but accepts any directory that exists, so that a member starts with the flags that it has. */
export function checkDataDirectory(path: string): string {
  return existsSync(path) ? path : checkDestination(path);
}

function hasTimestamp(path: string): boolean {
  const hasIpAddress = isIPv4(/([^@:]*):/.exec(path)?.[1] ?? '');
  return NAME_WITH_TIME.test(path) && !hasIpAddress && !POSSIBLE_HOST.test(path);
}

function findMissingPart(path: string): string {
  let existing = path;
  while (!existsSync(existing) && dirname(existing) !== existing) existing = dirname(existing);
  return path.startsWith(existing) ? path.slice(existing.length) : path;
}
