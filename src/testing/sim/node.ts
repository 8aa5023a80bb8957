import type { RaftError } from '../../lib/errors.ts';
import { type LogIndex, type NodeId, nodeId } from '../../raft/model/brands.ts';
import { LEVEL_MAX } from '../../raft/model/level.ts';
import { DEFAULT_TIMING } from '../../raft/model/timing.ts';
import type { Server } from '../../raft/server.ts';
import type { FakeDisk } from './world/disk.ts';

/** The wall clocks of a random run at its start: 2026-01-01. */
export const WALL_START_MS = 1_767_225_600_000;

/** A command that one node applied. */
export interface AppliedCommand {
  readonly node: NodeId;
  readonly index: LogIndex;
  readonly command: Uint8Array;
  /** The feature level (version of the rules for applying entries) at which the command was applied. */
  readonly level: number;
  readonly response: Uint8Array;
  /** The hash of the state after the command, if the state machine can provide one. */
  readonly stateHash?: number | undefined;
  /** The full state after the command, if the simulation captures states. */
  readonly state?: Uint8Array | undefined;
  /** The index of the snapshot from which the state machine was last restored. */
  readonly restoredAt?: number | undefined;
  /** The hash of the state in the snapshot at `restoredAt`. */
  readonly restoredHash?: number | undefined;
}

/** One node of a simulated cluster: its disk, its current process, and the faults that affect it. */
export class SimNode {
  readonly id: NodeId;
  /** The program version that the node runs at its next start, as the highest feature level of that version. */
  release: number = LEVEL_MAX;
  /** The newest `release` that has ever run on this node. */
  highestReleaseStarted = 0;
  disk: FakeDisk;
  address: string;
  /** Whether the node is started with `address` as an override of its address in the cluster configuration. */
  hasMoved = false;
  /** How often the node was given an empty disk. */
  diskWipeCount = 0;
  /** How often the node's disk was replaced by an empty one or by an old copy. */
  dataLosses = 0;
  /** Whether the node's disk is an old copy, or an empty replacement for an initial member's disk. */
  hasLostData = false;
  /** If the node's disk is an old copy, the peers that saw its later data and can thus detect the rollback. */
  witnesses: readonly SimNode[] | undefined;
  /** Whether incoming connections are refused. Outgoing connections still work. */
  refusesConnections = false;
  timing = DEFAULT_TIMING;
  /** Takes effect at its next start. */
  avoidsLeading = false;
  /** Whether the node is an initial member. Otherwise it waits to be added. */
  isInitialMember: boolean;
  /** Identifies the node's process. Increases at each start and crash. Events of earlier processes are dropped. */
  generation = 0;
  /** How often its state machine has loaded a snapshot. */
  restoreCount = 0;
  /** If true, new disk operations never complete. */
  isDiskHung = false;
  /** Overrides `SimClusterOptions.diskMsMax` for this node. */
  diskMsMax: number | undefined;
  /** How much longer than other disk operations each sync takes. */
  syncMs = 0;
  /** Larger packets to or from this node are lost. */
  packetBytesMax = Number.POSITIVE_INFINITY;
  /** How much longer each packet to or from this node takes. */
  linkDelayMs = 0;
  /** The callbacks queued while the process is paused; undefined if it is not paused. */
  pausedWork: (() => void)[] | undefined;
  /** The offset of the node's wall clock from simulated time. */
  wallOffsetMs = 0;
  hasClockJumped = false;
  server: Server | undefined;
  /** The error with which the node failed to start or stopped by itself. */
  failure: RaftError | undefined;

  constructor(number: number, isInitialMember: boolean, createDisk: (node: SimNode) => FakeDisk) {
    this.id = nodeId(String(number));
    this.address = `http://sim-${number}`;
    this.isInitialMember = isInitialMember;
    this.disk = createDisk(this);
  }
}

export function getNodeStatus(node: SimNode): ReturnType<Server['status']> | undefined {
  return node.server?.isRunning === true ? node.server.status() : undefined;
}

/** Returns the incarnation (the id of a data directory) for the node's current disk. It changes with each wipe. */
export function formatIncarnation({ id, diskWipeCount }: SimNode): string {
  return `incarnation-${id}.${diskWipeCount}`;
}
