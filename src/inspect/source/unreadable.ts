import type { RaftError } from '../../lib/errors.ts';
import { isForbidden, isMissing, unreadable } from '../../lib/fs-errors.ts';

/** The error for a log that cannot be read: `no-such-file`, `not-permitted` or `disk-failed`. */
export function unreadableLog(path: string, cause: unknown): RaftError {
  return unreadable(path, cause, [adviceFor(path, cause)]);
}

function adviceFor(path: string, cause: unknown): string {
  if (isMissing(cause))
    return 'Use a log file, a data directory, or the name of a node. Use --dir if its cluster is in another directory.';
  return isForbidden(cause) ? 'Run the command as the user of the node.' : `Check the disk of ${path}.`;
}
