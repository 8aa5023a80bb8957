import type { CommandCounts } from '../check/command-sampler.ts';
import type { DisasterOutcome } from './faults/disaster.ts';
import type { PlannedFault } from './faults/fault-plan.ts';

export interface Violation {
  /** `safety`: the cluster did something wrong. `liveness`: the cluster did not recover or make progress. */
  readonly kind: 'safety' | 'liveness';
  readonly property: string;
  readonly detail: string;
}

export interface SimulationReport {
  readonly seed: number;
  readonly violation: Violation | undefined;
  /** Whether the clients' history is linearizable. Null if the check was inconclusive or could not run. */
  readonly linearizable: boolean | null;
  /** The number of client requests that got a response. */
  readonly answered: number;
  /** How often each command succeeded, threw or was refused. Set only for a machine from `defineMachine`. */
  readonly commands?: CommandCounts | undefined;
  /** Whether possible data loss left no node eligible to lead until `raft recover` runs. This is not a violation. */
  readonly needsRecovery: boolean;
  /** The outcome of the disaster recovery test on copies of some disks. Null if this run had no such test. */
  readonly disaster: DisasterOutcome | null;
  readonly plan: readonly PlannedFault[];
  /** The events of the run, one per line, with simulated timestamps. */
  readonly transcript: readonly string[];
  /** A hash of the transcript and all applied commands. The same options always give the same hash. */
  readonly hash: string;
}
