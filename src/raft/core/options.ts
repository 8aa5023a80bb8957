// The settings of a core, which never change while it runs.

import type { NodeId } from '../model/brands.ts';
import type { Configuration } from '../model/configuration.ts';

/** Times are in milliseconds. */
export interface CoreOptions {
  readonly id: NodeId;
  /** Identifies this node's data directory, and so distinguishes it from an earlier node with the same id. */
  readonly incarnation: string;
  /** The highest cluster feature level that this version supports: see `LEVEL_MAX`. */
  readonly levelMax: number;
  /** The initial configuration; empty if the node joins an existing cluster. */
  readonly configuration: Configuration;
  /** The seed for all random choices of this core. */
  readonly seed: number | string;
  /** Each election timeout is chosen at random from this range, both ends included (§5.2). */
  readonly electionTimeoutMsMin: number;
  readonly electionTimeoutMsMax: number;
  readonly heartbeatMs: number;
  /**
   * The heartbeat interval for a peer that is up to date. The leader subtracts the peer's round-trip time, but never
   * goes below `heartbeatMs`.
   */
  readonly idleHeartbeatMs: number;
  /** A request without a response is dropped after this time. */
  readonly requestTimeoutMs: number;
  /** The maximum number of in-flight AppendEntries to one peer, not counting heartbeats. */
  readonly appendsInFlightMax: number;
  /** Whether a peer with an empty log gets the newest snapshot, even if this node still has all entries. */
  readonly startsPeersFromSnapshot?: boolean;
  /** Whether the target of a planned hand-over must first show the leader's results. */
  readonly comparesResults?: boolean;
  /** Whether this node gives the other voters time to win an election first: see `deferCandidacy`. */
  readonly avoidsLeading?: boolean | undefined;
  /** The id of the first request. It differs on each start, so that responses to an earlier process are ignored. */
  readonly firstRequestId: number;
  readonly limits: CoreLimits;
}

export interface CoreLimits {
  /** The maximum bytes of entries or snapshot data in one AppendEntries or InstallSnapshot request. */
  readonly appendBytesMax: number;
  readonly appendEntriesMax: number;
  /** The core caches recent entries in memory, and trims that cache (the window) to this size. */
  readonly windowBytesMax: number;
  readonly pendingProposalsMax: number;
  readonly pendingProposalBytesMax: number;
  readonly pendingReadsMax: number;
  /** The largest accepted increase of the term in one message, so that no peer can exhaust the range of terms. */
  readonly termJumpMax: number;
}
