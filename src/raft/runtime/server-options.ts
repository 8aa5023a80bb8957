import { MACHINE_STATE_BYTES_MAX } from '../../lib/limits.ts';
import type { Logger } from '../../lib/logger.ts';
import type { BuiltInMachine } from '../built-in-machine.ts';
import type { CoreLimits } from '../core/state.ts';
import type { NodeId } from '../model/brands.ts';
import type { PeerAddress } from '../model/configuration.ts';
import type { Clock, OpenedStore } from '../ports.ts';
import type { ProcessUsage } from '../stats.ts';
import type { Timing } from '../timing.ts';

export interface ServerOptions {
  readonly id: NodeId;
  readonly name: string;
  readonly machine: BuiltInMachine;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly timing: Timing;
  /** CPU and memory usage of the process; null in a simulation. */
  readonly usage?: () => ProcessUsage | null;
  /** The seed for the random choices of this run of the server. */
  readonly seed: number;
  /** `LEVEL_MAX` unless given. */
  readonly levelMax?: number;
  /** Bytes of log between two snapshots; `SNAPSHOT_LOG_BYTES_MIN` unless given. */
  readonly snapshotLogBytesMin?: number;
  /** See `StateMachine.stateBytes`; `MACHINE_STATE_BYTES_MAX` unless given. */
  readonly stateBytesMax?: number;
  /** Lower limits than those of production, for simulations. */
  readonly coreLimits?: Partial<CoreLimits>;
  /**
   * Opens the storage when the server starts. `members` are the initial members; undefined if the data directory has
   * them or the node joins a cluster.
   */
  openStore(members: readonly PeerAddress[] | undefined): Promise<OpenedStore>;
}

export function stateBytesMaxIn({ stateBytesMax = MACHINE_STATE_BYTES_MAX }: ServerOptions): number {
  return stateBytesMax;
}
