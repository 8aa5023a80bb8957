import { existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { hasSecret } from '../../lib/text/secret-text.ts';
import { writeStderr } from './terminal.ts';

/** A shell does not expand `--dir=~/data`, and `docker --env-file` keeps quotes and variables. */
const UNEXPANDED_START = /^[~$"'“‘\s]/;

/** A variable, a command, a comment, or the rest of a line of an environment file. */
const UNEXPANDED_PART = /\$[\w{(]|%[A-Za-z_]\w+%|`|\s#|\p{Cc}|["'\s]$/u;

/** A command may parse the same path several times. */
const reportedPaths = new Set<string>();

/** Returns `path`, after a warning if it is new and looks unexpanded. It is not refused, because scripts may use it. */
export function warnIfUnexpanded(path: string): string {
  const missingPart = findMissingPart(path);
  const isUnexpanded = missingPart !== '' && (UNEXPANDED_START.test(path) || UNEXPANDED_PART.test(missingPart));
  // CI systems often pass a key in place of its path, and the warning would print it.
  if (!isUnexpanded || hasSecret(path) || reportedPaths.has(path)) return path;
  reportedPaths.add(path);
  writeStderr(
    `Warning: The path ${JSON.stringify(path)} looks unexpanded, and does not exist yet. It is taken literally: ${resolve(path)}\n`,
  );
  return path;
}

function findMissingPart(path: string): string {
  let existing = path;
  while (!existsSync(existing) && dirname(existing) !== existing) existing = dirname(existing);
  return path.startsWith(existing) ? path.slice(existing.length) : path;
}
