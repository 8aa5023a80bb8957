import { quoteShellArg } from '../../../lib/text/shell-word.ts';
import type { Continuation } from '../log-format.ts';

/** Consul, Nomad and Vault take their members from `peers.json` when they start, and then delete it. */
export const continuation: Continuation = {
  discardsUncommitted: false,
  command: (file) => {
    const directory = /^(.*raft)\/(?:raft\.db|wal\/.*)$/.exec(file)?.[1] ?? 'DIRECTORY/raft';
    const members = '[{"id": "ID", "address": "HOST:PORT"}]';
    return `echo '${members}' > ${quoteShellArg(`${directory}/peers.json`)}   # then start only this server`;
  },
};
