import type { OperatorCommands } from '../operator-commands.ts';

export const CONSUL_COMMANDS: OperatorCommands = {
  program: 'Consul',
  statePaths: ['raft'],
  idLocationHint: 'its id is in the file node-id in its data directory',
  port: 8300,
  removePeer: (id) => `consul operator raft list-peers | grep -q ${id} && consul operator raft remove-peer -id=${id}`,
  joinSteps: ['# The leader adds it within a minute.'],
  restoreRunningCluster: (path) => `consul snapshot restore ${path}`,
  restoreNewCluster: (backup) => [
    `consul snapshot restore ${backup}   # with ACLs, it needs a new token: consul acl bootstrap`,
  ],
};
