import type { CoreEvent } from './core/effects.ts';
import type { LogIndex, NodeId } from './model/brands.ts';
import type { LockSummary } from './model/lock.ts';

/** Measurements of a node about itself and its peers. Times are in milliseconds. */
export interface ServiceStats {
  /** The node's wall clock, in milliseconds since 1970. */
  readonly atMs: number;
  readonly uptimeMs: number;
  /** How long the node has known its current leader, which may be itself; null without a leader. */
  readonly leaderForMs: number | null;
  /** The shortest time without a leader after which this node starts an election. Missing in d840308. */
  readonly electionTimeoutMs?: number;
  /** Since the process started. */
  readonly totals: Totals;
  readonly latencies: Latencies;
  readonly queues: Queues;
  /** How long the current disk write has taken so far; 0 if there is none. */
  readonly writingForMs: number;
  /** Missing in d840308. */
  readonly writes?: RecentWrites;
  readonly peers: readonly PeerStats[];
  /** Which members this node reaches. Missing in d840308. */
  readonly links?: readonly LinkStats[];
  /** Watches that clients have open on this node. Missing in d840308. */
  readonly watches?: number;
  /** Of the key-value store. Missing in d840308. */
  readonly leases?: number;
  readonly locks?: LockSummary;
  /** The peers whose state differs from that of this node. */
  readonly differences: readonly StateDifference[];
  /** One value for each of the last seconds, oldest first. */
  readonly history: History;
  readonly disk: DiskStats;
  /** Missing in d840308, and for a machine without `stateBytes`. */
  readonly state?: StateSize;
  /** Null in a simulation. */
  readonly process: ProcessStats | null;
  /** Oldest first. */
  readonly events: readonly ServiceEvent[];
}

export interface Totals {
  /** Client commands that this node completed as the leader. */
  readonly commands: number;
  /** Commands, reads and changes refused because too many were waiting. */
  readonly refused: number;
  /** Entries applied to the machine. */
  readonly applied: number;
  readonly appliedBytes: number;
  /** Elections that this node started. */
  readonly elections: number;
  /** How often this node learned of a new leader, including itself. */
  readonly leaderChanges: number;
}

export interface Latencies {
  /** One disk write with its sync. It includes all entries that arrived during the previous write. */
  readonly disk: Latency;
  /** On the leader, from receiving a command until it is committed. */
  readonly commit: Latency;
  /** On the leader, from the commit until the machine has applied the command. */
  readonly apply: Latency;
  /** How late timers fire, because the event loop was busy or the process was paused. */
  readonly loopDelay: Latency;
}

/** Upper bounds of the buckets in milliseconds, close enough to keep percentiles within a fifth of the true value. */
export const LATENCY_BOUNDS_MS: readonly number[] = [
  0.1, 0.15, 0.2, 0.3, 0.5, 0.7, 1, 1.5, 2, 3, 5, 7, 10, 15, 20, 30, 50, 70, 100, 150, 200, 300, 500, 700,
  1_000, 1_500, 2_000, 3_000, 5_000, 10_000,
];

/** `recent` covers the last five seconds, the other fields the time since the process started. */
export interface Latency {
  readonly count: number;
  readonly sumMs: number;
  /**
   * The count for each of `LATENCY_BOUNDS_MS`: durations up to that bound and above the previous one. One more bucket
   * counts longer durations.
   */
  readonly buckets: readonly number[];
  readonly recent: RecentLatency;
}

/** The percentiles are null if nothing was measured. */
export interface RecentLatency {
  readonly count: number;
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
  readonly maxMs: number | null;
}

/** What was written to the log in the last five seconds. */
export interface RecentWrites {
  readonly count: number;
  readonly entries: number;
  readonly bytes: number;
}

/** Work that waits on this node. */
export interface Queues {
  readonly proposals: number;
  readonly reads: number;
  /** Committed entries that the machine has not applied yet. */
  readonly applies: number;
  /** Requests refused in the last five seconds because too many were waiting. */
  readonly refused: number;
}

export interface PeerStats {
  readonly id: NodeId;
  /** Since the last message from this peer. */
  readonly lastContactMs: number;
  /** From sending a request until its response, which may include a disk write on the peer. */
  readonly roundTrip: RecentLatency;
  /** On the leader, how long ago the first entry that the peer lacks was written; null elsewhere. */
  readonly lagMs: number | null;
  /** On the leader, how much of a snapshot the peer has received; null if it needs none. */
  readonly snapshotBytes: number | null;
  /** Missing in d840308. */
  readonly restarts?: Restarts;
}

/** How often a peer has come back as a new process in the last five minutes. The times are null if it has not. */
export interface Restarts {
  readonly count: number;
  /** All of them were in this time until now. */
  readonly withinMs: number | null;
  /** How long ago the last one was. */
  readonly lastMs: number | null;
  /** How long the peer had not been heard then; missing if it has not restarted. */
  readonly lastAwayMs?: number;
}

/** The way from this node to the address of another member, which it greets every second. */
export interface LinkStats {
  readonly id: NodeId;
  /** For how long, without a pause of this process. */
  readonly greetedForMs: number;
  /** How long ago this node last reached the member there; null if it never has. */
  readonly reachedMs: number | null;
  /** How long ago the member last accepted a message of this node: only then it would vote for it. */
  readonly acceptedMs: number | null;
}

/** A peer whose state differs, because a command after `after` and up to `through` behaved differently. */
export interface StateDifference {
  readonly id: NodeId;
  /** The last index at which the states were seen to be equal; 0 if there is none. */
  readonly after: LogIndex;
  /** The first index at which they were seen to differ. */
  readonly through: LogIndex;
}

export interface History {
  readonly commandsPerSecond: readonly number[];
  readonly commitP99Ms: readonly (number | null)[];
}

export interface DiskStats {
  /** The size of the log, without preallocated space. */
  readonly logBytes: number;
  /** Null if it is not known. */
  readonly freeBytes: number | null;
  /** Only the space for the next snapshot and some log is left. */
  readonly isAlmostFull: boolean;
  /** The log was deleted or replaced while the node runs: what it knows is gone when it stops. Missing in d840308. */
  readonly isLogLost?: boolean;
  /** Why the disk refuses writes, if a test has shown it. Missing in d840308. */
  readonly failure?: string;
}

/** The estimated memory of the state. A leader with more than `bytesMax` refuses commands that add to it. */
export interface StateSize {
  readonly bytes: number;
  readonly bytesMax: number;
}

export interface ProcessUsage {
  /** CPU time since the process started. */
  readonly cpuMs: number;
  readonly memoryBytes: number;
}

export interface ProcessStats extends ProcessUsage {
  /** CPU usage over the last five seconds; 1 is one full core. */
  readonly cpu: number;
}

/** An event on this node. `atMs` is in milliseconds since 1970. */
export type ServiceEvent = { readonly atMs: number } & (
  | { readonly type: 'started' }
  | Exclude<CoreEvent, { readonly type: 'configuration' }>
  | {
      readonly type: 'configuration';
      readonly index: LogIndex;
      readonly voters: readonly NodeId[];
      /** In the joint phase the voters of C_old, else null. */
      readonly oldVoters: readonly NodeId[] | null;
      readonly learners: readonly NodeId[];
    }
  /** A disk write took this long, or the process was paused for this long. */
  | { readonly type: 'slow'; readonly what: 'disk' | 'process'; readonly tookMs: number }
);
