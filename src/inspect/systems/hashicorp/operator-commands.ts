import type { Program } from './command-summary.ts';

/** The shell commands and paths that the operators of Consul, Nomad or Vault use for recovery. */
export interface OperatorCommands {
  readonly program: Program;
  /**
   * The paths in the data directory that hold cluster state. Resetting a server moves only these aside, so it keeps
   * its ID, keys and certificates.
   */
  readonly statePaths: readonly string[];
  /** A clause that tells the operator where to find a server's ID. */
  readonly idLocationHint: string;
  /**
   * Returns the command that removes a server. The command does nothing if the server is no longer a member, which is
   * the case if another server was recovered as a cluster of one.
   */
  readonly removePeer: (id: string) => string;
  /** The default port on which the other servers reach this one. */
  readonly port: number;
  /** The steps that make an empty server a member after it has started. */
  readonly joinSteps: readonly string[];
  /**
   * The steps that start a server from its database, without a log. Undefined if the program must instead restore its
   * snapshot as a backup.
   */
  readonly startFromStateSteps?: readonly string[];
  /** Returns the command that restores a backup into a running cluster. */
  readonly restoreRunningCluster: (path: string) => string;
  /** Returns the commands that restore a backup into a new cluster. */
  readonly restoreNewCluster: (backup: string) => readonly string[];
}
