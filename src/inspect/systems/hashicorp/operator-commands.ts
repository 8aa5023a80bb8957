import type { Program } from './command-summary.ts';

/** The shell commands and paths that the operators of Consul, Nomad or Vault use for recovery. */
interface OperatorCommands {
  /** The paths that hold cluster state. A reset moves only these, so the server keeps its ID, keys and certificates. */
  readonly statePaths: readonly string[];
  /** Text that tells the operator where to find a server's ID. */
  readonly idLocationHint: string;
  /** Returns the command that removes a server. It does nothing if a recovery has already removed the server. */
  readonly removePeer: (id: string) => string;
  /** The default port on which the other servers reach this one. */
  readonly port: number;
  /** The steps that make an empty server a member after it has started. */
  readonly joinSteps: readonly string[];
  /** The steps that start a server from its database alone. Consul and Nomad must restore a snapshot instead. */
  readonly startFromStateSteps?: readonly string[];
  readonly restoreRunningCluster: (path: string) => string;
  readonly restoreNewCluster: (backup: string) => readonly string[];
}

export const COMMANDS_BY_PROGRAM: Readonly<Record<Program, OperatorCommands>> = {
  Consul: {
    statePaths: ['raft'],
    idLocationHint: 'its id is in the file node-id in its data directory',
    port: 8300,
    removePeer: (id) => `consul operator raft list-peers | grep -q ${id} && consul operator raft remove-peer -id=${id}`,
    joinSteps: ['# The leader adds it within a minute.'],
    restoreRunningCluster: (path) => `consul snapshot restore ${path}`,
    restoreNewCluster: (backup) => [
      `consul snapshot restore ${backup}   # with ACLs, it needs a new token: consul acl bootstrap`,
    ],
  },
  Nomad: {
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
  },
  Vault: {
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
  },
};
