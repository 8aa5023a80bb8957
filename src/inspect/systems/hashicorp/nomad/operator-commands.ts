import type { OperatorCommands } from '../operator-commands.ts';

export const NOMAD_COMMANDS: OperatorCommands = {
  program: 'Nomad',
  statePaths: ['raft'],
  idLocationHint: 'its id is in the file server/node-id in its data directory',
  port: 4647,
  removePeer: (id) =>
    `nomad operator raft list-peers | grep -q ${id} && nomad operator raft remove-peer -peer-id=${id}`,
  joinSteps: ['# The leader adds it within a minute.'],
  restoreRunningCluster: (path) => `nomad operator snapshot restore ${path}`,
  restoreNewCluster: (backup) => [
    `nomad operator snapshot restore ${backup}   # with ACLs, it needs a new token: nomad acl bootstrap`,
  ],
};
