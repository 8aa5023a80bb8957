import type { LogIndex, NodeId } from '../model/brands.ts';
import type { Member, VoterGroups } from '../model/configuration.ts';
import type { Entry } from '../model/entry.ts';
import type { SnapshotInfo } from '../model/snapshot.ts';
import type { Message } from './messages.ts';

/** All inputs of the core. It has no access to a clock, the network or a disk. */
export type Input =
  /**
   * Time has passed, by a monotonic clock. Process it before other pending inputs. `unapplied` is the number of
   * committed entries that the machine has not applied; 0 by default. `spareBytes` is the disk space for entries;
   * infinite by default. `wallMs` is the wall clock for the entries of a new leader, in milliseconds since 1970; 0 by
   * default.
   */
  | {
      readonly type: 'tick';
      readonly elapsedMs: number;
      readonly unapplied?: number;
      readonly spareBytes?: number;
      readonly wallMs?: number;
    }
  /**
   * A message has arrived. For a request, `requestId` identifies it for the reply; for a response, it is the id of this
   * node's own request. `isReachable` is whether this node can connect to the sender; true by default.
   */
  | {
      readonly type: 'receive';
      readonly from: NodeId;
      readonly requestId: number;
      readonly message: Message;
      readonly isReachable?: boolean;
    }
  /** Another node compared this node's data with what it remembers. */
  | ({ readonly type: 'compared'; readonly by: NodeId; readonly finding: Finding } & FindingBasis)
  /** Clients propose commands, which are appended as one batch. */
  | { readonly type: 'propose'; readonly proposals: readonly Proposal[] }
  /** Clients request linearizable reads (§8; dissertation 6.4). */
  | { readonly type: 'readIndex'; readonly readIds: readonly number[] }
  /** A client requests a membership change (§6). */
  | { readonly type: 'changeConfiguration'; readonly request: ChangeRequest }
  /** A client requests a leadership transfer to `target`, or to the best voter if it is null (dissertation 3.10). */
  | { readonly type: 'transferLeadership'; readonly transferId: number; readonly target: NodeId | null }
  /** Every persist up to and including this sequence number is durable. */
  | { readonly type: 'persisted'; readonly sequence: number }
  /** The last part of a leader's snapshot has arrived, and the snapshot is intact. */
  | { readonly type: 'snapshotReceived'; readonly snapshot: SnapshotInfo }
  /**
   * This node has saved a snapshot of its machine. The log up to `coveredThrough` is not needed to start again, even if
   * this snapshot is damaged.
   */
  | {
      readonly type: 'snapshotSaved';
      readonly snapshot: SnapshotInfo;
      readonly coveredThrough: LogIndex;
    }
  /** Entries that the core requested from the log store. */
  | { readonly type: 'logRead'; readonly to: NodeId; readonly entries: readonly Entry[] }
  /**
   * The transport could not deliver a request or got no response. This is only a hint: the request may have been
   * processed.
   */
  | { readonly type: 'lost'; readonly to: NodeId; readonly requestId: number };

/** A client's command that is to be appended. */
export interface Proposal {
  readonly proposalId: number;
  /** The encoded payload of the future entry. */
  readonly command: Uint8Array;
  /** It may not use the space that is reserved on each disk; false by default. */
  readonly needsSpace?: boolean;
  /** It is refused if the proposal before it is. */
  readonly isChained?: boolean;
}

/** The complete requested membership: at least one voter, no duplicates. */
export interface ChangeRequest {
  readonly changeId: number;
  readonly voters: readonly Member[];
  readonly learners: readonly Member[];
  /** The change is refused unless the current configuration has this index. Null accepts any. */
  readonly expectIndex: LogIndex | null;
  /** Make the change even if the leader does not hear from a majority of the new voters. */
  readonly isForced: boolean;
  /** Nodes that may stop at any moment. They do not count for the majority of the new voters. */
  readonly reserved?: readonly string[];
}

/** A request for entries from the log store, for a peer that is far behind. */
export interface LogRead {
  readonly to: NodeId;
  readonly from: LogIndex;
  readonly bytesMax: number;
  readonly entriesMax: number;
}

/** What a node finds of another one's data: all of it, an older copy, or another data directory than it has expected. */
export type Finding = 'complete' | 'outdated' | 'replaced';

/** What a peer knew of the cluster when it made a finding, as far as it has said so. */
export interface FindingBasis {
  /** The voters in its configuration. */
  readonly voters?: VoterGroups | undefined;
  /** Its commit index. */
  readonly asOf?: LogIndex | undefined;
}
