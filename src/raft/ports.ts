import type { RaftError } from '../lib/errors.ts';
import type { LoggedConfiguration } from './core/configuration.ts';
import type { HardState, Persist } from './core/effects.ts';
import type { Finding, FindingBasis } from './core/inputs.ts';
import type { TermRun } from './core/log.ts';
import type { Envelope, Request, Response } from './core/messages.ts';
import type { LogIndex, NodeId, Term } from './model/brands.ts';
import type { Member, PeerAddress, VoterGroups } from './model/configuration.ts';
import type { Entry } from './model/entry.ts';
import type { Snapshot, SnapshotInfo } from './model/snapshot.ts';
import type {
  ClientCommand,
  MembershipRequest,
  MembershipResult,
  SeriesResult,
  TransferResult,
} from './service.ts';
import type { LinkStats } from './stats.ts';

/** The durable log and hard state of one node. */
export interface LogStore {
  /**
   * Makes a batch durable, in the order of its fields. Wait for each call before the next one. A rejection is final:
   * the node stops.
   */
  persist(batch: Omit<Persist, 'sequence'>): Promise<void>;
  /**
   * Reads entries from `from` on: at least one, up to `bytesMax` of commands or `entriesMax`. Only persisted entries
   * can be read.
   */
  read(from: LogIndex, bytesMax: number, entriesMax: number): Promise<readonly Entry[]>;
  /**
   * Saves how far the log is known to be committed. The hint may be lost, but is never too high. After a rejection the
   * store remains usable, and the next call tries again.
   */
  saveCommitHint(index: LogIndex): Promise<void>;
  /** Writes what is there already, to see whether the disk takes writes. Missing in stores for earlier releases. */
  writeAgain?(): Promise<void>;
  /** Whether the files of the log are where the next start looks for them. Missing in stores for earlier releases. */
  isFindable?(): Promise<boolean>;
  /** The index of the first entry, or of the next one if the log is empty. Earlier ones are in a snapshot. */
  firstIndex(): LogIndex;
  /** The size of the log, without preallocated space. */
  logBytes(): number;
  /** Closes the files and trims preallocated space. */
  close(): Promise<void>;
}

/** Where a node keeps snapshots: its own, and the one that a leader sends. */
export interface SnapshotStore {
  /** Makes a snapshot durable, and checks it. The caller saves one at a time. */
  save(info: SnapshotInfo, chunks: Iterable<Uint8Array>, options: SaveOptions): Promise<SavedSnapshot>;
  /** The newest snapshot that is intact. */
  newest(): Promise<Snapshot | undefined>;
  /** Rereads the newest snapshot, with pauses. Deletes it and returns false if it is damaged. */
  scrub(pause: () => Promise<void>): Promise<boolean>;
  /** Reads part of the file of a snapshot. Fewer than `length` bytes at its end; none if there is no such snapshot. */
  read(index: LogIndex, offset: number, length: number): Promise<Uint8Array>;
  /** Writes part of the file of a leader's snapshot. */
  receive(index: LogIndex, offset: number, data: Uint8Array): Promise<void>;
  /** Makes a leader's snapshot durable when all of it has arrived. Undefined if it is damaged; it is then deleted. */
  received(index: LogIndex): Promise<SnapshotInfo | undefined>;
}

export interface SaveOptions {
  /** How many snapshots remain, with this one. Called before older ones are deleted. */
  kept(): number;
  /** Called between two writes, to leave time for other work. */
  readonly pause?: () => Promise<void>;
}

export interface SavedSnapshot {
  /** Size of the file. */
  readonly bytes: number;
  /** The index of the oldest snapshot that was kept; 0 if there are fewer than wanted. The log after it must stay. */
  readonly coveredThrough: LogIndex;
}

/** The durable state that a node finds when it starts. */
export interface Recovered {
  readonly hardState: HardState;
  readonly lastIndex: LogIndex;
  /** In log order. The first one begins with the last index before the log if its term is known, else with the log. */
  readonly termRuns: readonly TermRun[];
  /** The configurations in the newest snapshot and in the log, in log order. */
  readonly configurations: readonly LoggedConfiguration[];
  /** Entries up to this index are known to be committed. At most `lastIndex`; 0 if not known. */
  readonly commitHint: LogIndex;
  /** The newest snapshot, if there is one. The log may begin after it or before. */
  readonly snapshot: Snapshot | undefined;
  /** How often a node has started with this data, including this time. Durable before the node sends anything. */
  readonly startCount: number;
  /** Messages about repairs, such as a torn tail that was cut and where its bytes are kept. */
  readonly warnings: readonly string[];
}

/** What a node remembers about a peer, to notice if the peer returns with lost or older data. */
export type Remembered = Pick<Hello, 'incarnation' | 'startCount' | 'run' | 'term' | 'commitIndex'>;

/** What a node remembers about its peers. It survives restarts. */
export interface PeerMemory {
  recall(peer: NodeId): Remembered | undefined;
  remember(peer: NodeId, remembered: Remembered): void;
  /** Writes changes to disk. */
  save(): void;
  /** Keeps these peers, and the most recent others: a removed node that is restored from a copy believes that it is a member. */
  retain(peers: ReadonlySet<NodeId>): void;
}

/** A node's storage, ready for use. */
export interface OpenedStore {
  readonly store: LogStore;
  readonly recovered: Recovered;
  readonly self: Self;
  readonly peerMemory: PeerMemory;
  readonly snapshots: SnapshotStore;
  /** The free space of its disk, in bytes. */
  freeBytes(): Promise<number>;
  /** The initial members, as stored in the data directory; empty if the node joins an existing cluster. */
  readonly members: readonly PeerAddress[];
  /** Resolves if another process may have taken the data directory. The node must then stop at once. */
  readonly lost?: Promise<RaftError> | undefined;
}

/** A node's identity, from its data directory. */
export interface Self {
  readonly id: NodeId;
  /** The same on all nodes of a cluster. Messages of other clusters are refused. */
  readonly clusterId: string;
  /** Random, created with the data directory. A node that returns without its data has a different one. */
  readonly incarnation: string;
}

/** The node at an address. */
export interface IdentifiedNode extends Self {
  /** See `Hello`. */
  readonly levelMax?: number;
}

/** A node's identity and progress, which nodes exchange with every message. */
export interface Hello extends Self {
  /** The version of the data format. */
  readonly format: number;
  /** The name of the built-in state machine; null for a custom one. */
  readonly machine: string | null;
  readonly startCount: number;
  /** Random for each start. It distinguishes two processes that run on copies of the same data. */
  readonly run: string;
  /** Base URL where the sender can be asked for its identity; null for a node in this process. */
  readonly url: string | null;
  readonly term: Term;
  /** Includes entries that the node knows it has lost: it votes as if it had them. */
  readonly lastIndex: LogIndex;
  readonly commitIndex: LogIndex;
  /** The last ones, in the order of the log. */
  readonly stateHashes: readonly StateHash[];
  /** The highest level that the program knows (see `LEVEL_MAX`). A program of d840308 does not name it, and knows 0. */
  readonly levelMax?: number;
  /** The display name of the node. */
  readonly name?: string;
  /** Whether the operator has said that the node is now at `url`, and not at its address in the configuration. */
  readonly hasMoved?: boolean;
  /** The index of the node's latest configuration that has its incarnation. Initial members have none. */
  readonly memberAt?: LogIndex | undefined;
  /** Whether the node still waits for a majority to find its data complete. */
  readonly isUnproven?: boolean | undefined;
  /** Whether a peer has found that the node has lost data. Then no peer counts its acknowledgements. */
  readonly isOutdated?: boolean | undefined;
  /** What the process found on its disk. `term` and `lastIndex` soon hide a loss, because the node follows its peers. */
  readonly atStart?: Pick<Hello, 'term' | 'lastIndex'>;
  /** Only for a node that is unproven or has lost data. It may not know the sender, and so not ask. */
  readonly comparison?: Comparison;
  /** Only for nodes of another cluster. */
  readonly group?: Group;
}

/** What a node finds of the data of another process, and the voters of its own configuration. */
export interface Comparison {
  readonly run: string;
  readonly finding: Finding;
  readonly voters: VoterGroups;
  /** The commit index of the sender when it made the finding. 0.2.0 does not send it. */
  readonly asOf?: LogIndex;
}

/** What a node reports about its data. */
export type NodeProgress = Pick<
  Hello,
  'term' | 'lastIndex' | 'commitIndex' | 'stateHashes' | 'memberAt' | 'isUnproven' | 'isOutdated'
>;

/** What a node reports about its cluster to a node of another one. */
export interface Group {
  /** In the form of `--peers`; empty if there are too many. */
  readonly members: string;
  /** How many of them work together, as far as the node knows. */
  readonly size: number;
}

/** A hash of the machine's state after the entry at an index. */
export type StateHash = readonly [index: LogIndex, hash: number];

/** The members that a node exchanges messages with. */
export interface KnownMembers {
  /** The members of the current configuration. */
  readonly inForce: readonly Member[];
  /** The current members, and those that the current or last change removes, which still have to learn of it. */
  readonly all: readonly Member[];
}

/** Connects a node to its peers. It is opened when the node's identity is known. */
export interface Network {
  open(node: NetworkNode): Promise<Connection>;
  /** Closes all connections. May be called before `open`. */
  close(): Promise<void>;
}

export interface NetworkNode {
  readonly self: Self;
  readonly name: string;
  /** The highest level that this program knows. */
  readonly levelMax: number;
  /** The level of the cluster. A program that does not know it takes no part. */
  level(): number;
  readonly startCount: number;
  readonly members: KnownMembers;
  /** Whether these nodes are a majority of the voters; in a joint configuration, one of each. */
  isQuorum(includes: (id: NodeId) => boolean): boolean;
  voters(): VoterGroups;
  readonly memory: PeerMemory;
  progress(): NodeProgress;
}

/** An open network. It carries messages to peers and client requests to the leader. */
export interface Connection {
  readonly transport: Transport;
  readonly forward: Forward;
  /** Connects to new members and disconnects from removed ones. */
  setMembers(members: KnownMembers): void;
  /**
   * Asks the node at an address for its identity, and for the highest level that its program knows. Errors: `unreachable`;
   * `configuration` if it is not a Raft node; `unsupported` if it does not report its cluster.
   */
  identify(address: PeerAddress): Promise<IdentifiedNode>;
  /** Asks another member how long it has been running, in milliseconds. Undefined if it does not answer. */
  askUptime?(id: NodeId): Promise<number | undefined>;
}

/** Sends messages between nodes. `send` never throws or waits. Messages may be lost, as on any network. */
export interface Transport {
  start(handlers: TransportHandlers): void;
  send(to: NodeId, envelope: Envelope<Request>): void;
  /** Which members this node reaches. Undefined if the transport does not know. */
  links?(): readonly LinkStats[];
  /** The finding of a node that is not a member, but expects another data directory of this one. */
  findDispute?(node: Pick<Member, 'id' | 'incarnation'>): FindingBasis | undefined;
  /** Resolves when no message is in progress. */
  stop(): Promise<void>;
}

/** Callbacks for what a transport receives. */
export interface TransportHandlers {
  /**
   * A request from a peer. Call `reply` at most once. `isReachable` is true if this node can also connect to the peer.
   */
  request(from: NodeId, message: Request, reply: (response: Response) => void, isReachable: boolean): void;
  /** The response to the request that this node sent as `requestId`. */
  response(from: NodeId, requestId: number, response: Response): void;
  /** A request was not delivered, or got no valid response in time. This is a hint to send it again soon. */
  lost(to: NodeId, requestId: number): void;
  /** A member has introduced itself, as it does with each message. */
  progressed(hello: Hello): void;
  /** A peer compared this node's data with what it remembers. */
  compared(peer: NodeId, finding: Finding, basis?: FindingBasis): void;
  /**
   * The server at a peer's address does not belong to this cluster (`foreign`; `outnumbered` if this node is the one to stop
   * if it is new), or another process uses this node's id (`twin`). `reason` is a clause without a full stop.
   */
  mismatch(peer: NodeId, reason: string, kind: 'foreign' | 'outnumbered' | 'twin'): void;
}

/** Forwards client requests to the leader. Errors are `RaftError`s. */
export interface Forward {
  /**
   * Applies commands in their order: at least the first, but not always all. Rejects if the first fails. Those of a session
   * have successive places.
   */
  commands(leader: NodeId, commands: readonly ClientCommand[], signal: AbortSignal): Promise<SeriesResult>;
  query(leader: NodeId, query: Uint8Array, signal: AbortSignal): Promise<Uint8Array>;
  /** See `RaftService.readIndex`. */
  readIndex(leader: NodeId, signal: AbortSignal): Promise<LogIndex>;
  changeConfiguration(
    leader: NodeId,
    request: MembershipRequest,
    signal: AbortSignal,
  ): Promise<MembershipResult>;
  transferLeadership(leader: NodeId, target: NodeId | null, signal: AbortSignal): Promise<TransferResult>;
}

/** A monotonic clock with timers. */
export interface Clock {
  /** Milliseconds since an arbitrary point in the past, with fractions. */
  nowMs(): number;
  /** Whole milliseconds since 1970, for people only: it may go back. */
  wallMs(): number;
  /** Calls `callback` after at least `delayMs`. The returned function cancels it. */
  after(delayMs: number, callback: () => void): () => void;
  /** Calls `callback` after pending I/O events, so that one batch collects everything that arrives together. */
  soon(callback: () => void): void;
}

/** Identifies a process. A pid alone is not enough, because pids are reused. */
export interface ProcessIdentity {
  readonly pid: number;
  /** The start time of the process, in the system's own format. */
  readonly startTime: string;
  /** Differs for each boot of the machine. */
  readonly bootId: string;
}

/** The processes of this machine. */
export interface ProcessTable {
  self(): ProcessIdentity;
  /** The process with this pid; undefined if there is none. */
  find(pid: number): ProcessIdentity | undefined;
}
