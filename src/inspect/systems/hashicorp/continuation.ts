import { quoteShellArg } from '../../../lib/text/shell-word.ts';
import type { QuorumLossRecovery } from '../log-format.ts';

/**
 * Recovery from a loss of quorum: on startup, Consul, Nomad and Vault take their members from `peers.json`, and then
 * delete the file.
 */
export const PEERS_JSON_RECOVERY: QuorumLossRecovery = {
  discardsUncommitted: false,
  suggestCommand: (file) => {
    const directory = /^(.*raft)\/(?:raft\.db|wal\/.*)$/.exec(file)?.[1] ?? 'DIRECTORY/raft';
    const members = '[{"id": "ID", "address": "HOST:PORT"}]';
    return `echo '${members}' > ${quoteShellArg(`${directory}/peers.json`)}   # then start only this server`;
  },
};
