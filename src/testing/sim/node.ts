import type { RaftError } from '../../lib/errors.ts';
import type { LogIndex, NodeId } from '../../raft/model/brands.ts';
import type { Server } from '../../raft/server.ts';
import type { Timing } from '../../raft/timing.ts';
import type { FakeDisk } from './world/disk.ts';

/** A command that one node applied. */
export interface Applied {
  readonly node: NodeId;
  readonly index: LogIndex;
  readonly command: Uint8Array;
  /** The level of the rules by which it was applied. */
  readonly level: number;
  readonly response: Uint8Array;
  /** Of the state afterwards, if the machine can tell. */
  readonly stateHash?: number | undefined;
  /** The state itself, if the run keeps it. */
  readonly state?: Uint8Array | undefined;
  /** The index of the snapshot from which the machine was last restored. */
  readonly restoredAt?: number | undefined;
  /** Of the state in that snapshot. */
  readonly restoredHash?: number | undefined;
}

export interface SimNode {
  readonly id: NodeId;
  /** The release that it runs from its next start on. */
  program: number;
  /** The highest level that a release knows which has run there. */
  levelMax: number;
  disk: FakeDisk;
  address: string;
  /** Whether its user says that it is at this address now, whatever the configuration says. */
  hasMoved: boolean;
  /** How often it was given an empty disk. Each time, it has a new data directory. */
  births: number;
  /** How often its disk was replaced by an empty one or an old copy. */
  dataLosses: number;
  /** Whether its disk is an old copy, or an empty one in the place of an initial member's. */
  hasLostData: boolean;
  /** The nodes that can notice that its disk is an old copy; undefined if it is not. */
  witnesses: readonly SimNode[] | undefined;
  /** Whether it deals with lost data as 0.2.0 does, from its next start on. */
  hasOldRules: boolean;
  /** Whether others cannot open connections to it. Its own connections work. */
  refusesConnections: boolean;
  timing: Timing;
  /** Whether it is an initial member. Otherwise it waits until it is added. */
  isInitial: boolean;
  /** Increases with each start. Events of earlier lives are dropped. */
  life: number;
  /** If true, new disk operations never complete. */
  isDiskHung: boolean;
  /** Overrides the option of the cluster. */
  diskMsMax: number | undefined;
  /** Callbacks that wait until a paused process continues; undefined while it runs. */
  pausedWork: (() => void)[] | undefined;
  /** How far its wall clock is off, in milliseconds. */
  wallOffsetMs: number;
  server: Server | undefined;
  /** Why the node failed to start or stopped by itself. */
  failure: RaftError | undefined;
}

/** A node's status; undefined while it is not running. */
export function statusOf(node: SimNode): ReturnType<Server['status']> | undefined {
  return node.server?.isRunning === true ? node.server.status() : undefined;
}

/** The incarnation of a node's present data directory. */
export function nameIncarnation({ id, births }: SimNode): string {
  return `incarnation-${id}.${births}`;
}
