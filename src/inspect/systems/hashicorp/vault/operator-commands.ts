import type { OperatorCommands } from '../operator-commands.ts';

export const VAULT_COMMANDS: OperatorCommands = {
  program: 'Vault',
  // A server that still has vault.db counts as initialized, and cannot join.
  statePaths: ['raft', 'vault.db'],
  idLocationHint: 'its id is node_id in its configuration',
  port: 8201,
  removePeer: (id) => `vault operator raft remove-peer ${id}`,
  joinSteps: [
    'vault operator raft join https://LEADER:8200   # not needed with retry_join',
    'vault operator unseal   # with the keys of the cluster',
  ],
  startFromStateSteps: ['# Start Vault.', 'vault operator unseal'],
  restoreRunningCluster: (path) =>
    `vault operator raft snapshot restore ${path}   # with -force into a cluster that has other keys`,
  restoreNewCluster: (backup) => [
    'vault operator init -key-shares=1 -key-threshold=1   # these keys are needed only once',
    'vault operator unseal',
    'vault login',
    `vault operator raft snapshot restore -force ${backup}`,
    'vault operator unseal   # with the keys of the backup',
  ],
};
