import type { DisasterOutcome } from './faults/disaster.ts';
import type { Fault } from './faults/fault-plan.ts';

/** A property that was violated. */
export interface Violation {
  /** `safety`: the cluster did something wrong. `liveness`: the cluster did not recover or make progress. */
  readonly kind: 'safety' | 'liveness';
  readonly property: string;
  readonly detail: string;
}

export interface SimulationReport {
  readonly seed: number;
  readonly violation: Violation | undefined;
  /** Whether what clients saw is linearizable. Null if there were too many possible orders. */
  readonly linearizable: boolean | null;
  /** Requests of clients that were answered. */
  readonly answered: number;
  /** The bare majority or the whole cluster had no node that may lead: see `needsRecovery`. */
  readonly needsRecovery: boolean;
  /** What became of copies of some of the disks; null if this seed has no such trial. */
  readonly disaster: DisasterOutcome | null;
  readonly plan: readonly Fault[];
  /** What happened, a line each, with simulated times. */
  readonly transcript: readonly string[];
  /** Of the transcript and all applied commands. The same options give the same hash. */
  readonly hash: string;
}
