import type { LeaderHint, RaftError } from '../lib/errors.ts';
import type { Role } from './core/effects.ts';
import type { LogIndex, NodeId, Term } from './model/brands.ts';
import type { PeerAddress } from './model/configuration.ts';
import type { Entry } from './model/entry.ts';
import type { SessionPlace } from './model/session-command.ts';
import type { SnapshotInfo } from './model/snapshot.ts';
import type { Change, ChangeSelector } from './state-machine.ts';
import type { ServiceStats } from './stats.ts';

/** How fresh the result of a query must be. */
export type Consistency =
  /**
   * Reflects every command acknowledged before the query. The leader confirms with a majority that it still leads (§8).
   */
  | 'linearizable'
  /** Reflects what this node has applied, which may be out of date. */
  | 'stale';

export interface RequestOptions {
  /** Stops waiting. A command that was appended may still be committed. */
  readonly signal?: AbortSignal;
  /** In milliseconds; the default is `REQUEST_TIMEOUT_MS`. */
  readonly timeoutMs?: number;
  /**
   * The request was already forwarded once. It is not forwarded again: if this node is not the leader, it fails with
   * `no-leader`.
   */
  readonly forwarded?: boolean;
  /** The name of the client, for the log entries of its commands. */
  readonly caller?: string | undefined;
  /** The client does not have the role admin, so it cannot make, renew or end a reservation: `not-permitted`. */
  readonly lacksAdmin?: boolean;
}

export interface CommandOptions extends RequestOptions {
  /** The command's place in its client's session. Commands with the same place are applied only once. */
  readonly place?: SessionPlace | undefined;
}

export interface QueryOptions extends RequestOptions {
  /** The client may only read, so it cannot renew a lease. */
  readonly isReadOnly?: boolean;
}

/** The interface of a running node, which `Server` implements. */
export interface RaftService {
  readonly id: NodeId;
  /**
   * Replicates a command, applies it and returns the machine's response. Errors if the command was definitely not
   * applied: `no-leader`, `too-large`, `too-many`, `bad-request` (an empty command). If it may have been applied:
   * `outcome-unknown`, with a `machine-error` as its cause if the machine failed at the command. In a session also
   * `unsupported`, if sessions cannot be used yet, and `session-expired`: this attempt was not applied, but an earlier one
   * may have been.
   */
  command(command: Uint8Array, options?: CommandOptions): Promise<CommandResult>;
  /**
   * Applies commands in their order, and yields the machine's response to each. They are replicated together, so this is
   * much faster than one call of `command` for each. It throws at the first command that fails, with the errors of
   * `command`. Those after it were not applied, unless the error is `outcome-unknown`.
   */
  commands(commands: readonly ClientCommand[], options?: RequestOptions): AsyncIterable<CommandResult>;
  /** Queries the machine without writing to the log. */
  query(query: Uint8Array, consistency: Consistency, options?: QueryOptions): Promise<Uint8Array>;
  /**
   * An index that covers every command acknowledged before the call (dissertation 6.4). A node that has applied it can
   * serve a linearizable read. Errors: `no-leader`, `unreachable`.
   */
  readIndex(options?: RequestOptions): Promise<LogIndex>;
  /**
   * The state of the machine, with every command acknowledged before the call. Any node can serve it, and commands
   * continue meanwhile. Errors: `unsupported` if the machine has no snapshots, `no-leader`, `unreachable`.
   */
  snapshot(options?: RequestOptions): Promise<StateSnapshot>;
  /**
   * Resolves when this node can serve linearizable reads: a leader is known, and all committed entries are applied
   * here. Errors: `no-leader`, `unreachable`.
   */
  ready(options?: RequestOptions): Promise<void>;
  /**
   * Watches the machine's changes: each is delivered once, in log order. Any node can serve a watch; it waits until it
   * has applied the entry at `from`. Errors: `unsupported` if the machine does not support watches, `compacted` if the
   * history no longer reaches back to `from`, `too-many`, and `not-leader` or `no-leader` if `from` is omitted and this
   * node is not the leader.
   */
  watch(selector: ChangeSelector, options?: OpenWatchOptions): Promise<Watch>;
  /**
   * Changes the members of the cluster in one step (§6). With `isDryRun`, nothing is changed, and it throws the error
   * with which the change would be refused. The configuration is unchanged after these errors: `usage`, `no-leader`,
   * `too-many` (another change is in progress), `answered-no` (the configuration is not the expected one),
   * `quorum-at-risk`, `unreachable` (a new node does not respond or does not catch up), `configuration` (a new node
   * belongs to another cluster or is not a Raft node), `unsupported`. After `outcome-unknown`, the leader changed
   * during the change, which may still complete.
   */
  changeConfiguration(request: MembershipRequest, options?: RequestOptions): Promise<MembershipResult>;
  /**
   * Transfers leadership to `target`, or to the most up-to-date voter if it is null (dissertation 3.10). Errors:
   * `no-leader`, `usage` (`target` is not a voter), `unreachable` (it did not take over, and the leader stays).
   */
  transferLeadership(target: NodeId | null, options?: RequestOptions): Promise<TransferResult>;
  /**
   * Raises the level of the cluster as far as the program of the leader knows. Older programs cannot take part any more.
   * Errors: `not-leader`, `unsupported` if a member does not run or has an older program; `outcome-unknown`.
   */
  finishUpgrade(options?: RequestOptions): Promise<UpgradeResult>;
  /** Committed entries from this node's log. It needs no leader. Errors: `compacted`. */
  readLog(from: LogIndex): Promise<LogPage>;
  /**
   * Reserves the stop of a node, if the other voters that are up, complete and not reserved are a quorum. It lasts until the
   * node has started again and caught up, or its time is over. Errors: `not-leader`, `usage`, and those of a command.
   */
  reserveStop(request: ReservationRequest, options?: RequestOptions): Promise<ReservationResult>;
  status(): ServiceStatus;
  /** Measurements and recent events of this node. */
  stats(): ServiceStats;
}

export interface LogPage {
  /** About `LOG_PAGE_BYTES_MAX` at most. */
  readonly entries: readonly Entry[];
  /** As the node has last heard it from the leader; null if it knows none. */
  readonly commitIndex: LogIndex | null;
  /** The hash of the state after the last of these entries, if that is the present state. */
  readonly stateHash: number | undefined;
}

export interface ReservationRequest {
  readonly id: NodeId;
  readonly ttlMs: number;
  /** Who asks. A request that is repeated with the same name gets the same reservation. */
  readonly owner: string;
  /** Also if the node is already reserved. It then stays reserved until both reservations have ended. */
  readonly isShared?: boolean;
}

export interface ReservationResult {
  /** The entry of the reservation; null if it is refused. */
  readonly index: number | null;
  /** Why it is refused: the ids of the nodes that are reserved, and of the voters that are silent or lack entries. */
  readonly reserved: readonly string[];
  readonly unready: readonly string[];
}

/** The level of the cluster after an upgrade: see `LEVEL_MAX`. */
export interface UpgradeResult {
  readonly level: number;
  /** Whether the cluster had a lower level before. */
  readonly isRaised: boolean;
}

/** The result of a command. For a retried command in a session, it is the result of the first copy. */
export interface CommandResult {
  readonly index: LogIndex;
  readonly term: Term;
  readonly response: Uint8Array;
}

/** A client's command, and its place in the client's session if it has one. */
export interface ClientCommand {
  readonly command: Uint8Array;
  /** The name of the client, for the log entry. */
  readonly caller?: string | undefined;
  readonly place: SessionPlace | undefined;
}

/** The results of commands that were sent together, up to the first that failed. */
export interface SeriesResult {
  readonly results: readonly CommandResult[];
  readonly failure?: RaftError;
}

/** The complete membership that a client requests. */
export interface MembershipRequest {
  readonly voters: readonly PeerAddress[];
  readonly learners: readonly PeerAddress[];
  /** The change is refused unless the current configuration has this index. Null accepts any. */
  readonly expectIndex: LogIndex | null;
  /** Make the change even if the leader does not hear from a majority of the new voters. */
  readonly isForced: boolean;
  /** Only check whether the change would be accepted. */
  readonly isDryRun?: boolean;
}

/** The index of the new configuration, or of the current one after a dry run. */
export interface MembershipResult {
  readonly index: LogIndex;
}

export interface TransferResult {
  readonly leaderId: NodeId;
}

export interface StateSnapshot {
  readonly info: SnapshotInfo;
  /** The state with its sessions, in chunks that later commands do not change. */
  readonly state: Iterable<Uint8Array>;
}

export interface OpenWatchOptions extends RequestOptions {
  /**
   * The index of the first change to deliver. By default, the watch starts after every command that was acknowledged
   * before the call.
   */
  readonly from?: LogIndex;
  /**
   * The reader knows that several changes can have the same index. Otherwise the watch fails with `unsupported` at the first
   * entry that changes two of its keys: a reader that continues after the index of the first one would miss the second.
   */
  readonly together?: boolean;
}

/** An open watch. It counts towards the node's limit until it is closed. */
export interface Watch {
  /**
   * The changes since the last call. The first call returns at once; later ones wait for a change, or for
   * `WATCH_HEARTBEAT_MS`. Undefined after `close`. Wait for each call before the next one. Errors: `compacted` if the
   * reader is so slow that the history no longer has the next change, `stopping`.
   */
  next(): Promise<WatchNews | undefined>;
  close(): void;
}

export interface WatchNews {
  readonly changes: readonly Change[];
  /**
   * All changes up to and including this index have been delivered. To continue on another node, start at the next
   * index.
   */
  readonly index: LogIndex;
  /** Undefined if the node knows no leader. What it has applied may then be out of date. */
  readonly leader: LeaderHint | undefined;
}

export interface ServiceStatus {
  readonly id: NodeId;
  readonly name: string;
  readonly role: Role;
  readonly term: Term;
  readonly votedFor: NodeId | null;
  readonly leaderId: NodeId | null;
  readonly leaderUrl: string | null;
  readonly lastIndex: LogIndex;
  readonly commitIndex: LogIndex;
  readonly lastApplied: LogIndex;
  /** `lastApplied`, with which clients of the first release (f11d6a8) open a session. To them, it is opaque. */
  readonly logTimeMs?: LogIndex;
  /** The other nodes have seen votes or entries that this node no longer has. It does not vote, and must rejoin. */
  readonly isOutdated: boolean;
  /** The node that has seen them, if that is known. It need not be a member. */
  readonly outdatedBy?: NodeId;
  /** The level of the cluster, as far as this node has applied the log: see `LEVEL_MAX`. */
  readonly level?: number;
  /** The highest level that the program of this node knows. */
  readonly levelMax?: number;
  readonly members: readonly ServiceMember[];
  readonly configuration: ServiceConfiguration;
}

/** The configuration that a node uses (§6), and the progress of a change. */
export interface ServiceConfiguration {
  /** The index of its log entry; 0 for the initial configuration. */
  readonly index: LogIndex;
  readonly phase: ConfigurationPhase;
  /** The nodes that the phase waits for. Known only on the leader. */
  readonly waitsFor: readonly NodeId[];
}

export type ConfigurationPhase =
  /** It is committed, and no change is in progress. */
  | 'stable'
  /** A change of learners or addresses is not committed yet. */
  | 'adjusting'
  /** New voters are learners for now, and receive the log. Known only on the leader. */
  | 'catching-up'
  /** C_old,new: decisions need a majority of both the old and the new voters. */
  | 'joint'
  /** C_new is in use but not committed yet. */
  | 'new';

export interface ServiceMember {
  readonly id: NodeId;
  readonly url: string | null;
  readonly part: MemberPart;
  /** Whether the leader heard from it within the last election timeout. Null on other nodes. */
  readonly isHeard: boolean | null;
  /** Null on nodes other than the leader. */
  readonly matchIndex: LogIndex | null;
  /** Identifies its data directory. Null if this node has never been in contact with it. */
  readonly incarnation: string | null;
  /** Always the same. Programs of the first release (f11d6a8) read this and `mayBeOriginal`. */
  readonly dialect?: 'extended';
  readonly mayBeOriginal?: false;
}

/** A member's role in the configuration. `joining` members vote only in C_new, `leaving` members only in C_old. */
export type MemberPart = 'voter' | 'learner' | 'joining' | 'leaving';
