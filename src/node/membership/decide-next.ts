// What a node does after a run has ended. No I/O.

import type { RaftError } from '../../lib/errors.ts';
import { joinsAutomatically, type Seeds } from './decide.ts';
import type { Obstacle } from './decide-step.ts';

/** If the data is damaged again this soon after a recovery, the node stops: another copy would not help. */
const RECOVERY_INTERVAL_MS_MIN = 600_000;

/** The modes of a node. `--established` acts earlier, when the directory is opened: see `NodeOptions.blankDirectory`. */
export interface Policy {
  /**
   * Set under `--auto-join`. The node then rejoins whatever has happened to its volume, unless it was removed, and
   * waits for as long as that takes. Otherwise it replaces only damaged data, and exits if its peers stay down.
   */
  readonly seeds: Seeds | undefined;
  /** Whether to leave damaged data to the operator instead of replacing it. */
  readonly keepsDamagedData: boolean;
}

/** With neither an error nor an obstacle, the node was asked to stop. */
export interface RunEnd {
  readonly error: RaftError | null;
  /** Only `--auto-join` ends a run for an obstacle. */
  readonly obstacle: Obstacle | undefined;
}

/** Why a node must wait for a leader before it can run. */
export type RejoinCause =
  { readonly state: 'empty' | 'removed' | 'outdated' } | { readonly state: 'damaged'; readonly error: RaftError };

export type NextStep =
  | { readonly type: 'exit'; readonly error: RaftError | null }
  | { readonly type: 'restart' }
  | ({ readonly type: 'rejoin' } & RejoinCause);

export function decideNext({ error, obstacle }: RunEnd, policy: Policy, sinceRecoveryMs: number): NextStep {
  if (error?.code === 'damaged') {
    if (policy.keepsDamagedData || sinceRecoveryMs < RECOVERY_INTERVAL_MS_MIN) return { type: 'exit', error };
    return { type: 'rejoin', state: 'damaged', error };
  }
  if (!joinsAutomatically(policy.seeds)) return { type: 'exit', error };
  // A supervisor would restart a node that exits. The next run waits until an admin adds the node again.
  if (error?.code === 'removed') return { type: 'restart' };
  if (obstacle === undefined) return { type: 'exit', error };
  return { type: 'rejoin', state: obstacle.type === 'removed' ? 'removed' : 'outdated' };
}
