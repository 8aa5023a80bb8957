// What a leader keeps for each peer. The first two fields are nextIndex[] and matchIndex[] of figure 2.

import type { DeepReadonly } from '../../lib/deep-readonly.ts';
import type { LogIndex, Term } from '../model/brands.ts';
import type { Unproven } from './messages.ts';
import type { DeliveryBaseline, FlowControl } from './safeguards/flow-control.ts';

export interface PeerProgress {
  nextIndex: LogIndex;
  /** Entries up to this index are durable on the peer. */
  matchIndex: LogIndex;
  /** The peer knows that entries up to this index are committed. */
  knownCommitIndex: LogIndex;

  // For sending without waiting for each response: see in-flight.ts.
  /**
   * `probe`: the leader sends one request at a time until it finds where the logs match. `replicate`: the leader
   * pipelines entries without waiting for responses.
   */
  mode: 'probe' | 'replicate';
  /** The in-flight requests, by request id. */
  readonly flights: Map<number, InFlightRequest>;
  lastSentMs: number;
  /** Nothing is sent to the peer before this time, because a request was lost or made no progress. */
  pausedUntilMs: number;
  /** When the leader began to read entries for this peer from disk; null if no such read is pending. */
  readingSinceMs: number | null;

  // For extensions/.
  /** The highest request id answered in this term. The peer still followed this leader when that request arrived. */
  confirmedRequestId: number;
  /** When the latest answered request was sent; null if there is none, or after a pause of this process. */
  contactMs: number | null;
  /** The snapshot that the peer is catching up from. Reset once the peer needs only entries that are in memory. */
  snapshot: SnapshotProgress | null;
  /** Set if the peer was removed. The leader informs it of the removal, and then stops contacting it. */
  leaving: PeerRemoval | null;

  // For safeguards/: see peer-measurements.ts.
  readonly flow: FlowControl;
  /** How long the latest response took; infinite before the first, and after a lost request. */
  roundTripMs: number;
  /** When the peer last acknowledged new data, and how long that took; null before the first time. */
  lastWrite: { readonly atMs: number; readonly tookMs: number } | null;
  /** Since when requests with data have been lost although the peer responds; null once it has answered one. */
  losingSinceMs: number | null;
  lastLossMs: number;
  /** How many committed entries the peer has yet to apply. If elected, it could serve no reads until it has done so. */
  unapplied: number;
  unproven: Unproven | undefined;
  /** The peer's free disk space for entries after `matchIndex`; infinite if it has plenty. */
  spareBytes: number;
  /** Set while the peer's files are lost: the first request id whose response can show that they are back. */
  lostFilesRequestId: number | null;
}

export type PeerView = DeepReadonly<PeerProgress>;

/** An AppendEntries or InstallSnapshot request that awaits its response. */
export interface InFlightRequest {
  readonly prevLogIndex: LogIndex;
  /** The last index that a success acknowledges: prevLogIndex plus the number of entries. */
  readonly lastIndex: LogIndex;
  readonly sentAtMs: number;
  readonly bytes: number;
  /** The bytes that the peer had acknowledged when the request was sent, for measuring throughput. */
  readonly delivered: DeliveryBaseline;
  /** True only for a bare heartbeat, not for an empty append: see heartbeats.ts. */
  readonly isHeartbeat: boolean;
  /** The commit index that the follower learns from the request. */
  readonly leaderCommit: LogIndex;
  /** Whether the peer had acknowledged prevLogIndex before. If so, a conflict there means that it lost entries. */
  readonly isPrevAcknowledged: boolean;
}

/** The progress of a snapshot transfer to a peer. */
export interface SnapshotProgress {
  readonly index: LogIndex;
  readonly term: Term;
  receivedBytes: number;
  /** When the peer last made progress: it received a chunk, or its `matchIndex` increased. */
  progressMs: number;
}

export interface PeerRemoval {
  /** The index of the configuration that removes the peer. */
  readonly index: LogIndex;
  readonly sinceMs: number;
}
