import type { Program } from '../../../inspect/model/metadata.ts';
import { requireVariable } from '../../../lib/text/quote.ts';

/** The shell commands and paths that the operators of Consul, Nomad or Vault use for recovery. */
interface OperatorCommands {
  /** The paths that hold cluster state. A reset moves only these, so the server keeps its ID, keys and certificates. */
  readonly statePaths: readonly string[];
  /** The files with the gossip keys, relative to the data directory. */
  readonly keyringPaths: readonly string[];
  /** Returns the command that removes a server. It does nothing if a recovery has already removed the server. */
  readonly removePeer: (id: string) => string;
  /** The steps that make an empty server a member after it has started. */
  readonly joinSteps: readonly string[];
  /** The steps that start a server from its database alone. Consul and Nomad must restore a snapshot instead. */
  readonly startFromStateSteps?: readonly string[];
  /** The command that has the subcommands `save` and `restore`. */
  readonly snapshotCommand: string;
  readonly restoreNewCluster: (backup: string) => readonly string[];
}

export const COMMANDS_BY_PROGRAM: Readonly<Record<Program, OperatorCommands>> = {
  Consul: {
    statePaths: ['raft'],
    keyringPaths: ['serf/local.keyring', 'serf/remote.keyring'],
    removePeer: (id) => `consul operator raft list-peers | grep -q ${id} && consul operator raft remove-peer -id=${id}`,
    joinSteps: ['# Without retry_join, run consul join. The leader then adds it within a minute.'],
    snapshotCommand: 'consul snapshot',
    restoreNewCluster: (backup) => [`${suggestRestore('Consul', backup)}   # with ACLs, first: consul acl bootstrap`],
  },
  Nomad: {
    statePaths: ['raft'],
    keyringPaths: ['serf.keyring'],
    removePeer: (id) =>
      `nomad operator raft list-peers | grep -q ${id} && nomad operator raft remove-peer -peer-id=${id}`,
    joinSteps: ['# Without retry_join, run nomad server join. The leader then adds it within a minute.'],
    snapshotCommand: 'nomad operator snapshot',
    restoreNewCluster: (backup) => [`${suggestRestore('Nomad', backup)}   # with ACLs, first: nomad acl bootstrap`],
  },
  Vault: {
    // A server that still has vault.db counts as initialized, and cannot join.
    statePaths: ['raft', 'vault.db'],
    keyringPaths: [],
    removePeer: (id) => `vault operator raft remove-peer ${id}`,
    joinSteps: [
      `vault operator raft join ${requireVariable('LEADER_URL', 'the API address of the leader')}   # not needed with retry_join`,
      'vault operator unseal   # with the keys of the cluster. Skip with auto-unseal',
    ],
    startFromStateSteps: ['# Start Vault.', 'vault operator unseal   # Skip with auto-unseal'],
    snapshotCommand: 'vault operator raft snapshot',
    restoreNewCluster: (backup) => [
      '# With auto-unseal, keep the seal of the backup in the configuration. Vault then rejects the first init, and accepts the second.',
      'vault operator init -key-shares=1 -key-threshold=1 || vault operator init -recovery-shares=1 -recovery-threshold=1',
      'vault operator unseal   # with the key from init, which is needed only once. Skip with auto-unseal',
      'vault login',
      suggestRestore('Vault', `-force ${backup}`),
      'vault operator unseal   # with the keys of the backup. Skip with auto-unseal',
    ],
  },
};

/** A restore replaces all data, so the command first saves that data, under a name that a second run does not reuse. */
export function suggestRestore(program: Program, restoreArguments: string): string {
  const { snapshotCommand: command } = COMMANDS_BY_PROGRAM[program];
  return `${command} save before-restore-$(date +%s).snap && ${command} restore ${restoreArguments}`;
}
