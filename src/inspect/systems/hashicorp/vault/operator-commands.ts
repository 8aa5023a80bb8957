import type { Commands } from '../operator-commands.ts';

export const VAULT: Commands = {
  program: 'Vault',
  // A server that still has vault.db counts as initialized, and cannot join.
  state: ['raft', 'vault.db'],
  idIs: 'its id is node_id in its configuration',
  port: 8201,
  removePeer: (id) => `vault operator raft remove-peer ${id}`,
  afterStart: [
    'vault operator raft join https://LEADER:8200   # not needed with retry_join',
    'vault operator unseal   # with the keys of the cluster',
  ],
  fromState: ['# Start Vault.', 'vault operator unseal'],
  restoreFile: (path) =>
    `vault operator raft snapshot restore ${path}   # with -force into a cluster that has other keys`,
  restore: (backup) => [
    'vault operator init -key-shares=1 -key-threshold=1   # these keys are needed only once',
    'vault operator unseal',
    'vault login',
    `vault operator raft snapshot restore -force ${backup}`,
    'vault operator unseal   # with the keys of the backup',
  ],
};
