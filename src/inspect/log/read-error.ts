import type { RaftError } from '../../lib/errors.ts';
import { createReadError, isNotFoundError, isPermissionError } from '../../lib/fs-errors.ts';
import { findOriginalName } from '../../lib/sys/temp-copy.ts';

/** Creates the error for a log that cannot be read: `no-such-file`, `not-permitted` or `disk-failed`. */
export function createUnreadableLogError(path: string, cause: unknown): RaftError {
  const original = findOriginalName(path);
  if (original !== undefined)
    return createReadError(`a file in the temporary copy of ${original}`, cause, ['Try again.']);
  return createReadError(path, cause, [suggestFix(path, cause)]);
}

function suggestFix(path: string, cause: unknown): string {
  if (isNotFoundError(cause))
    return 'Use a log file, a data directory, or the name of a node. Use --dir if its cluster is in another directory.';
  return isPermissionError(cause) ? 'Run the command as the user that runs the node.' : `Check the disk of ${path}.`;
}
