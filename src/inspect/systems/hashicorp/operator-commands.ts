import type { Program } from './command-summary.ts';

/** The shell commands and paths that the operators of Consul, Nomad or Vault use for recovery. */
export interface OperatorCommands {
  readonly program: Program;
  /** The paths that hold cluster state. A reset moves only these, so the server keeps its ID, keys and certificates. */
  readonly statePaths: readonly string[];
  /** Text that tells the operator where to find a server's ID. */
  readonly idLocationHint: string;
  /** The command does nothing if the server is no longer a member, as after a recovery to a cluster of one. */
  readonly removePeer: (id: string) => string;
  /** The default port on which the other servers reach this one. */
  readonly port: number;
  /** The steps that make an empty server a member after it has started. */
  readonly joinSteps: readonly string[];
  /** The steps that start a server from its database alone; undefined if it must restore its snapshot as a backup. */
  readonly startFromStateSteps?: readonly string[];
  readonly restoreRunningCluster: (path: string) => string;
  readonly restoreNewCluster: (backup: string) => readonly string[];
}
