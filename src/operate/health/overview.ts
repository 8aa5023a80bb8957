import type { ConfigurationStatus, MemberStatus, NodeStatus } from '../../client/protocol/schema.ts';
import type { LockSummary } from '../../raft/model/lock.ts';

/** A cluster at one moment, as `raft status --json` and `raft top --json` print it. Times are in milliseconds. */
export interface ClusterOverview {
  /** The time of the answers, in milliseconds since 1970. */
  readonly atMs: number;
  /** What runs there, if it is not a cluster of this program. */
  readonly system?: SystemReport;
  /** The id of the leader that a majority follows, or null. */
  readonly leader: string | null;
  /** How long that node has led; null if unknown. */
  readonly leaderForMs: number | null;
  /** Whether writes are accepted. */
  readonly canWrite: boolean;
  /** `unknown` if no node that could tell answers, such as a leader that the others still hear from. */
  readonly writes: 'accepted' | 'refused' | 'unknown';
  /** Whether enough voters run and reach each other to elect a leader. */
  readonly canElect: boolean;
  /** How many more voters can fail, whichever they are, before writes stop. */
  readonly toleratedFailures: number;
  readonly nodes: readonly NodeOverview[];
  /** Missing in the recordings of earlier releases. */
  readonly cutLinks?: readonly CutLink[];
  /** The leader's configuration, else the newest that a node knows; null if no node answers. */
  readonly configuration: ConfigurationStatus | null;
  readonly upgrade: UpgradeProgress;
  /** As the leader knows them. Missing if none is held, or there is no leader. */
  readonly locks?: LockSummary;
  /** The root cause first; empty if there is no problem. */
  readonly problems: readonly Problem[];
  /** The last events on all nodes, the newest first. */
  readonly events: readonly ClusterEvent[];
  /** One value per second for the last minute, the newest last; null if unknown. */
  readonly history: {
    readonly writesPerSecond: readonly (number | null)[];
    /** Time until a majority has a command on disk, 99th percentile. */
    readonly commitP99Ms: readonly (number | null)[];
  };
}

/** By their ids, two nodes that run, but of which the first does not reach the second. */
export interface CutLink {
  readonly from: string;
  readonly to: string;
}

/** What is known about the cluster of another system. It has no secrets, so it can be part of a report. */
export interface SystemReport {
  /** Its name, version and cluster. */
  readonly title: string;
  /** What each node has answered, in the words of the system. */
  readonly answers: readonly object[];
}

/** One node. Values that only the node itself knows are null if it does not answer. */
export interface NodeOverview {
  readonly id: string | null;
  readonly name: string | null;
  readonly url: string;
  readonly reachable: boolean;
  /** Why it does not answer this machine, as a clause; null if it does. Another node may still have passed on its report. */
  readonly reason: string | null;
  /** When it last answered this machine, in milliseconds since 1970; null if it has not yet. */
  readonly answeredAtMs: number | null;
  /** The version of its program. */
  readonly version: string | null;
  /**
   * `stopped`: the node does not listen there. `paused`: stopped by SIGSTOP, which is known only on this machine. `silent`:
   * it accepts the connection, but does not answer. `unreachable`: no connection, or one side refuses the other. `incompatible`: it runs the
   * first release.
   */
  readonly state: 'running' | 'starting' | 'stopped' | 'paused' | 'silent' | 'unreachable' | 'incompatible';
  readonly role: NodeStatus['role'] | null;
  /** Its part in the configuration; `removed` if it is not a member, null if unknown. */
  readonly part: MemberStatus['part'] | 'removed' | null;
  readonly term: number | null;
  readonly lastIndex: number | null;
  readonly commitIndex: number | null;
  readonly lastApplied: number | null;
  /** How many log entries the node is behind the leader. */
  readonly lagEntries: number | null;
  /** The age of the first missing entry. */
  readonly lagMs: number | null;
  /** Time since the leader last heard from it; 0 for the leader. */
  readonly lastContactMs: number | null;
  /** Time of a write to disk with its fdatasync, over the last five seconds. */
  readonly diskP50Ms: number | null;
  readonly diskP99Ms: number | null;
  /** Round trip from the leader, including a write to disk; median over the last five seconds. */
  readonly roundTripMs: number | null;
  /** Delay of the node's timers, 99th percentile over the last five seconds. */
  readonly loopDelayMs: number | null;
  /** Processor use over the last five seconds; 1 is a whole core. */
  readonly cpu: number | null;
  readonly memoryBytes: number | null;
  readonly logBytes: number | null;
  readonly diskFreeBytes: number | null;
}

/** The progress of an upgrade: see `LEVEL_MAX`. */
export interface UpgradeProgress {
  /** The level of the cluster; null if no node answers. */
  readonly level: number | null;
  /** The highest level that any node knows; null if no node answers. */
  readonly levelMax: number | null;
  /** The names of the members that keep the cluster from that level: they have an older version, or do not answer. */
  readonly heldBackBy: readonly string[];
}

export type ProblemCode =
  | 'first-release'
  | 'other-cluster'
  | 'other-program'
  | 'wrong-address'
  | 'certificate-refused'
  | 'node-moved'
  | 'node-copied'
  | 'out-of-reach'
  | 'leader-silent'
  | 'no-quorum'
  | 'no-leader'
  | 'partition'
  | 'node-paused'
  | 'node-down'
  | 'node-restarts'
  | 'log-lost'
  | 'disk-full'
  | 'disk-fails'
  | 'state-full'
  | 'large-writes'
  | 'slow-disk'
  | 'many-watches'
  | 'starved'
  | 'overload'
  | 'slow-network'
  | 'node-behind'
  | 'node-outdated'
  | 'change-stuck'
  | 'frequent-elections'
  | 'not-added'
  | 'states-differ'
  | 'clock-differs'
  | 'certificate-expires'
  | 'quota-near'
  | 'unused-space'
  | 'versions-differ'
  | 'learner-ready';

export interface Problem {
  readonly code: ProblemCode;
  /** The names of the nodes that cause it. */
  readonly nodes: readonly string[];
  /** One sentence. */
  readonly message: string;
  /** What to do next, the best first. Commands can be pasted. */
  readonly suggestions: readonly string[];
}

export interface ClusterEvent {
  readonly atMs: number;
  readonly node: string;
  /**
   * `answers`: this machine saw that the node ended, or when it stopped or began to answer. `fault`: only in the recording of
   * a test, which has caused it.
   */
  readonly type: 'started' | 'answers' | 'role' | 'configuration' | 'slow' | 'other' | 'fault';
  readonly message: string;
  /** Only if the node became the leader: of this term. */
  readonly term?: number;
  /** Only if the process did not run until then: for how long. */
  readonly pausedMs?: number;
  /** Only if a node came back as a new process: for how long none of the others had heard it. */
  readonly awayMs?: number;
  /** Only of a node that had no leader from then on, and found one: for how long. */
  readonly leaderlessMs?: number;
}
