// The types of the JSON documents that a node's HTTP API returns.

import type { ErrorBody } from '../../net/http/error-body.ts';
import type { Validity } from '../../net/tls/validity.ts';
import type { LogIndex, NodeId, Term } from '../../raft/model/brands.ts';
import type { MachineCodeStatus } from '../../raft/model/machine-versions.ts';
import type { ServiceConfiguration, ServiceMember, ServiceStatus } from '../../raft/service.ts';
import type { ServiceStats } from '../../raft/stats.ts';
import type { Predecessor } from '../../raft/storage/predecessor.ts';

/** The JSON form of a type: branded ids, indexes and terms become plain strings and numbers. */
export type Json<T> = T extends NodeId
  ? string
  : T extends LogIndex | Term
    ? number
    : T extends object
      ? { readonly [Key in keyof T]: Json<T[Key]> }
      : T;

/**
 * The response to `GET /raft/status`: a node's view of itself. New fields may be added; existing ones keep their
 * meaning.
 */
export interface NodeStatus extends Json<ServiceStatus>, MachineCodeStatus {
  readonly clusterId: string;
  /** The random id of the node's data directory. It changes if the node loses its data. */
  readonly incarnation: string;
  readonly version: string;
  readonly pid: number;
  /** The name of the state machine. */
  readonly machine: string;
}

export type MemberStatus = Json<ServiceMember>;

export type ConfigurationStatus = Json<ServiceConfiguration>;

/** `NodeReport.waits` of a node that keeps running after its removal. */
export const REMOVED_REASON = 'it was removed from the cluster';

/** Begins the reason of a node that stays out, because its cluster was recovered without it. */
export const SUPERSEDED_REASON = 'it keeps its data and does not vote, because its cluster was replaced by a recovery';

/** The response to `GET /raft/stats`: a node's status, measurements and recent events. */
export interface NodeReport {
  readonly status: NodeStatus;
  readonly stats: ServiceStats;
  /** The validity period of the node's certificate. Missing without TLS. */
  readonly certificate?: Validity;
  /** Why the node has not finished joining, as a clause about it. */
  readonly waits?: string | undefined;
  /**
   * The node's address in the configuration if it has reached itself there, or else a different one that it advertises.
   * Missing if there is neither.
   */
  readonly ownUrl?: string | undefined;
  /** Present if this process has moved damaged data to `oldDataDir`, to copy it again from the other nodes. */
  readonly healed?: { readonly atMs: number; readonly oldDataDir: string } | undefined;
  /** The paths of this node's old data that may have writes which the cluster lacks. Missing if there are none. */
  readonly keptCopies?: readonly string[] | undefined;
  /** Present if `raft recover apply` made this node the first of its cluster. */
  readonly recoveredFrom?: Predecessor | undefined;
  readonly traffic?: ClientTraffic | undefined;
  /** Present if the node has TLS, but also serves anonymous clients without it. */
  readonly acceptsPlain?: boolean | undefined;
  /** Present if the node has a deny list. Lists of the same names have the same digest. */
  readonly denyList?:
    | { readonly count: number; readonly digest: string; readonly unclearLine?: number | undefined }
    | undefined;
  /** A name that the member `listedBy` denies, and that the node's own deny file lacks. The node denies it too. */
  readonly denyGap?: { readonly name: string; readonly listedBy: string } | undefined;
}

/** The calls that clients sent to a node over HTTP. A forwarded call counts only on the node that first received it. */
export interface ClientTraffic {
  /** Reads since the process started, including those that failed. */
  readonly reads: number;
  /** Calls that failed with `too-many` since the process started. */
  readonly refused: number;
  /** Requests that failed with `not-permitted` since the process started. */
  readonly denied: number;
  /** Reads in the last full second. */
  readonly readsPerSecond: number;
  /** The period that `clients` covers: the last five to six seconds. */
  readonly windowMs: number;
  /** The ten busiest clients, busiest first. */
  readonly clients: readonly ClientLoad[];
}

/** The recent calls of one client. */
export interface ClientLoad {
  /** The name in the client's certificate or token, or else its IP address. */
  readonly name: string;
  readonly reads: number;
  readonly writes: number;
  /** The size of the request and response bodies. */
  readonly bytes: number;
  /** Calls that await their response, and are not yet in the other counts. */
  readonly pending: number;
}

/** One line of the response to `POST /raft/commands`. If a command fails, the last line is an `ErrorBody`. */
export interface CommandResultLine {
  readonly index: number;
  readonly term: number;
  /** The state machine's response if it is valid UTF-8. Otherwise `responseBase64` is set. */
  readonly response?: string;
  readonly responseBase64?: string;
}

/** A line of `GET /raft/watch`. Clients must ignore an unknown `type`, which newer versions may send. */
export type WatchLine = WatchEvent | WatchHeartbeatLine | WatchErrorLine;

/** A change to a key, by the log entry at `index`. `more` means that the next event belongs to the same entry. */
export type WatchEvent =
  | { readonly type: 'put'; readonly index: number; readonly key: string; readonly value: string; readonly more?: true }
  | {
      readonly type: 'delete';
      readonly index: number;
      readonly key: string;
      readonly value: null;
      readonly more?: true;
    };

/** Shows that the node is alive and has sent all changes through `index`. A client can resume after that index. */
export interface WatchHeartbeatLine {
  readonly type: 'heartbeat';
  readonly index: number;
  /** Null if the node knows no leader, in which case it may lag behind the others without knowing it. */
  readonly leaderId: string | null;
  /** The members' addresses, where the watch can resume if all servers that the client knows are gone. */
  readonly members: readonly string[];
}

/** The last line if the node closes the watch. Error codes: `compacted` (the reader was too slow), `stopping`. */
export interface WatchErrorLine extends ErrorBody {
  readonly type: 'error';
}
