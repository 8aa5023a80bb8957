import type { ErrorBody } from '../../net/http/error-body.ts';
import type { Validity } from '../../net/tls/validity.ts';
import type { LogIndex, NodeId, Term } from '../../raft/model/brands.ts';
import type { ServiceConfiguration, ServiceMember, ServiceStatus } from '../../raft/service.ts';
import type { ServiceStats } from '../../raft/stats.ts';

/** A type as it is in JSON: ids, indexes and terms are plain texts and numbers. */
type Json<T> = T extends NodeId
  ? string
  : T extends LogIndex | Term
    ? number
    : T extends object
      ? { readonly [Key in keyof T]: Json<T[Key]> }
      : T;

/**
 * `GET /raft/status`: how a node sees itself. New fields may be added; existing ones keep their meaning. `level` and
 * `levelMax` are missing in d840308, which knows 0.
 */
export interface NodeStatus extends Json<ServiceStatus> {
  readonly clusterId: string;
  readonly incarnation: string;
  readonly version: string;
  readonly pid: number;
  readonly machine: string;
}

export type MemberStatus = Json<ServiceMember>;

export type ConfigurationStatus = Json<ServiceConfiguration>;

/** `GET /raft/stats`: a node's status, measurements and recent events. */
export interface NodeReport {
  readonly status: NodeStatus;
  readonly stats: ServiceStats;
  /** How long the certificate of the node is valid. Missing without TLS, and in d840308. */
  readonly certificate?: Validity;
}

/** A line of the response to `POST /raft/commands`, for one command. If the last line is an `ErrorBody`, one has failed. */
export interface CommandLine {
  readonly index: number;
  readonly term: number;
  /** The response of the state machine, if it is valid UTF-8. */
  readonly response?: string;
  readonly responseBase64?: string;
}

/**
 * A line of `GET /raft/watch`. Clients must ignore lines with an unknown `type`, because newer versions may send them.
 */
export type WatchLine = WatchEvent | WatchHeartbeatLine | WatchErrorLine;

/** A change of a key. `index` is that of its log entry. With `more`, the next change belongs to the same entry. */
export type WatchEvent =
  | {
      readonly type: 'put';
      readonly index: number;
      readonly key: string;
      readonly value: string;
      readonly more?: true;
    }
  | {
      readonly type: 'delete';
      readonly index: number;
      readonly key: string;
      readonly value: null;
      readonly more?: true;
    };

/**
 * The node is alive, and has sent all changes up to and including `index`. A watch that moves to another node continues
 * after it.
 */
export interface WatchHeartbeatLine {
  readonly type: 'heartbeat';
  readonly index: number;
  /** Null if the node knows no leader. It may then be behind the others without knowing it. */
  readonly leaderId: string | null;
  /** The members' addresses. The watch can continue there if all servers that the client knows are gone. */
  readonly members: readonly string[];
}

/** The last line if the node ends the watch: `compacted` if the reader was too slow, or `stopping`. */
export interface WatchErrorLine extends ErrorBody {
  readonly type: 'error';
}
