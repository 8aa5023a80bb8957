import type { Credentials } from '../net/tls/credentials.ts';
import type { NodeId } from '../raft/model/brands.ts';
import type {
  CommandResult,
  Consistency,
  MembershipRequest,
  MembershipResult,
  ReservationRequest,
  ReservationResult,
  TransferResult,
  UpgradeResult,
} from '../raft/service.ts';
import type { Commands } from './command-batches.ts';
import type { Coordination } from './coordination/types.ts';
import type { NodeStatus, WatchEvent } from './protocol/schema.ts';
import type { ServerReport } from './survey.ts';
import type { WatchOptions } from './watch.ts';

export interface ClientOptions {
  /**
   * Addresses of at least one node: base URLs, or `HOST:PORT`, which is `https` with `credentials`. A string can contain several,
   * separated by commas. With several, the client keeps working if one of them fails.
   */
  readonly servers: string | URL | readonly (string | URL)[];
  /** For nodes with TLS. */
  readonly credentials?: Credentials | undefined;
  /**
   * The id of the cluster. A node of another one that answers at an address is not used. Default: the cluster of the first
   * node that answers.
   */
  readonly clusterId?: string | undefined;
  /** Time limit of each call, in milliseconds. Default: `CLIENT_TIMEOUT_MS`. */
  readonly timeoutMs?: number;
  /**
   * If a server does not answer within this time, the client tries another one. In milliseconds. Default: 500 for a
   * status request, 1,500 for a command. Increase it for slow networks.
   */
  readonly serverTimeoutMs?: number;
  /** Has no effect: all commands are sent in sessions, and applied at most once. */
  readonly session?: boolean;
}

export interface CallOptions {
  readonly signal?: AbortSignal;
  /** In milliseconds. Default: the client's. */
  readonly timeoutMs?: number;
}

export interface QueryOptions extends CallOptions {
  /** Default: `linearizable`. Stale reads go to the first server in the list that answers. */
  readonly consistency?: Consistency;
}

export interface Leader {
  readonly id: string;
  readonly name: string;
  readonly url: string;
  readonly term: number;
}

/** A client for a cluster. It finds the leader, and tries another server if that is safe. */
export interface RaftClient extends Coordination {
  /**
   * Sends a command to the cluster and resolves with the response of the state machine. Text is sent as UTF-8. The
   * client retries until it has a response or time is up. The command is applied once, because all commands of a client
   * belong to one session.
   *
   * Errors: `no-leader`, `unreachable`, `too-many` and `stopping` if the command was certainly not applied;
   * `outcome-unknown` if it was sent but not answered, and with a `machine-error` as its cause if the state machine failed
   * at it; `session-expired` if the cluster no longer knows whether it was applied; and errors of
   * the cluster itself (`too-large`, `bad-request`).
   */
  command(command: Uint8Array | string, options?: CallOptions): Promise<CommandResult>;
  /**
   * Sends many commands, which are applied in their order, and yields the response to each. This is much faster than one
   * call of `command` for each: those that are available at the same time are sent together. They cannot contain line
   * feeds.
   *
   * It throws at the first command that fails, with the errors of `command`. No command after it is applied, unless the
   * error is `outcome-unknown` or `session-expired`. The options apply to each request, not to all of them together.
   */
  commands(commands: Commands, options?: CallOptions): AsyncIterable<CommandResult>;
  /**
   * Queries the state machine. Errors: `machine-error` if it does not understand the query, `no-leader`, `unreachable`.
   */
  query(query: Uint8Array | string, options?: QueryOptions): Promise<Uint8Array>;
  /** The status of one server. Errors: `unreachable`, and those that it returns. */
  status(server: string, options?: CallOptions): Promise<NodeStatus>;
  /** The status of every server, in the order of the list. Works without a leader. Never rejects. */
  statusAll(): Promise<readonly ServerReport[]>;
  /**
   * Changes the members of the cluster. Default timeout: `CHANGE_TIMEOUT_MS`. Errors: those of
   * `RaftService.changeConfiguration`.
   */
  changeConfiguration(request: MembershipRequest, options?: CallOptions): Promise<MembershipResult>;
  /**
   * Transfers leadership to `target`, or to the most suitable voter if it is null. Errors: those of
   * `RaftService.transferLeadership`.
   */
  transferLeadership(target: NodeId | null, options?: CallOptions): Promise<TransferResult>;
  /** Allows what a new version adds, after all nodes were upgraded. Errors: those of `RaftService.finishUpgrade`. */
  finishUpgrade(options?: CallOptions): Promise<UpgradeResult>;
  /** See `RaftService.reserveStop`. The leader must be among the servers. */
  reserveStop(request: ReservationRequest, options?: CallOptions): Promise<ReservationResult>;
  /** Errors: `no-leader`, `unreachable`. */
  leader(options?: CallOptions): Promise<Leader>;
  /**
   * Reports each change of a key, or of all keys with a prefix, once and in log order. If a server fails, falls behind
   * or has no leader, the watch continues on another one. It ends with its signal or with `close`.
   *
   * Errors: `usage`; `compacted` if no server has the changes from `from` on any more; `unsupported` if the state
   * machine cannot be watched, or at an entry that changes two of its keys;
   * until a server accepts the watch, also `unreachable` and `no-leader`.
   */
  watch(options: WatchOptions): AsyncIterable<WatchEvent>;
  /** The same, but with all changes of an entry in one list. Use it if transactions or leases change several of the keys. */
  watchBatches(options: WatchOptions): AsyncIterable<readonly WatchEvent[]>;
  /** Closes all connections, and ends all watches. Leases and locks that were not released expire. */
  close(): void;
}
