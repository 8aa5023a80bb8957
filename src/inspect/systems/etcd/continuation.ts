import { quoteShellArg } from '../../../lib/text/shell-word.ts';
import type { Continuation } from '../log-format.ts';

/** Where the log is in a data directory. */
const IN_DATA_DIRECTORY = /(?:^|\/)member\/wal\/[^/]+$/;

export const continuation: Continuation = {
  discardsUncommitted: true,
  command: (file) => {
    const directory = IN_DATA_DIRECTORY.test(file) ? file.replace(IN_DATA_DIRECTORY, '') || '.' : 'DIRECTORY';
    return `etcd --data-dir ${quoteShellArg(directory)} --force-new-cluster   # only once, with its other options`;
  },
};
