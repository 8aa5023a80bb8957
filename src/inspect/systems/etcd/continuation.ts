import { quoteShellArg } from '../../../lib/text/shell-word.ts';
import type { QuorumLossRecovery } from '../log-format.ts';

/** Matches the path of a WAL file inside a data directory. The part before the match is the data directory. */
const WAL_PATH_PATTERN = /(?:^|\/)member\/wal\/[^/]+$/;

export const FORCE_NEW_CLUSTER: QuorumLossRecovery = {
  discardsUncommitted: true,
  suggestCommand: (file) => {
    const directory = WAL_PATH_PATTERN.test(file) ? file.replace(WAL_PATH_PATTERN, '') || '.' : 'DIRECTORY';
    return `etcd --data-dir ${quoteShellArg(directory)} --force-new-cluster   # only once, with its other options`;
  },
};
