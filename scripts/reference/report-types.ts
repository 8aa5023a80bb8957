// What each command prints with `--json`, as the source of docs/reference/reports.schema.json. The types here cover the
// fields that a command adds as it prints. test/docs/report-schema.ts rejects a real report with any other field.

import type { UnknownLog } from '../../src/cli/log/diff-lines.ts';
import type { SeedReport } from '../../src/cli/trials/run-seeds.ts';
import type { Remark } from '../../src/foreign/etcd/undelete/remarks.ts';
import type { DumpRow, InspectRow } from '../../src/inspect/log/entry/output-rows.ts';
import type { DiskUsageReport } from '../../src/inspect/log/log-source.ts';
import type { RecoverySource } from '../../src/inspect/model/recovery.ts';
import type { DiffEntry, DiffLogSummary, DiffSummary } from '../../src/inspect/tools/report/diff.ts';
import type { GroupStats, LogStats } from '../../src/inspect/tools/report/stats.ts';
import type { Step } from '../../src/operate/advice/steps.ts';
import type { BackupContents } from '../../src/operate/backup/contents.ts';
import type { BackupEvent } from '../../src/operate/backup/events.ts';
import type { BackupVerifyResult } from '../../src/operate/backup/verify.ts';
import type { ClusterOverview } from '../../src/operate/health/overview.ts';
import type { UnexaminedNode } from '../../src/operate/recovery/examination.ts';
import type { BenchmarkResult, SingleConnectionLimit } from '../../src/testing/bench/benchmark.ts';
import type { ChaosReport } from '../../src/testing/chaos/chaos.ts';
import type { Operation } from '../../src/testing/check/history.ts';

/** The larger reports of raft. Each property is a command, and describes one line that it prints with `--json`. */
export interface Reports {
  status?: ClusterOverview;
  top?: ClusterOverview;
  backup?: BackupLine;
  'backup list'?: BackupContents;
  'backup verify'?: BackupVerifyResult;
  'recover plan'?: RecoveryPlan;
  'log inspect'?: InspectRow;
  'log dump'?: DumpRow;
  'log stats'?: StatsReport | DatabaseStats | BackupStats;
  'log diff'?: DiffEntry | DiffReport;
  'log undelete'?: Deletion | UndeleteResult;
  bench?: BenchReport;
  simulate?: SeedReport;
  chaos?: ChaosFault | ChaosResult;
}

/** An event of `raft backup`. */
type BackupLine = BackupEvent & {
  /** When it happened, in milliseconds since 1970. */
  atMs: number;
};

interface RecoveryPlan {
  /** The name of the node to recover from. */
  startFrom: string;
  /** The index up to which all acknowledged writes are preserved. */
  safeThrough: string;
  /** Whether the survivors can elect a leader without a recovery. */
  isMajority: boolean;
  /** Whether the local cluster runs and accepts writes; false for other directories. */
  acceptsWrites: boolean;
  /** The damaged nodes whose repair would restore a majority. */
  repairable: string[];
  /** The outdated nodes whose logs may have diverged. */
  strayed: string[];
  /** The best one comes first. */
  survivors: Survivor[];
  /** The local nodes that you did not name, and that a recovery would reset. */
  unnamed: Survivor[];
  /** A sentence on the writes that a recovery would give up, so that it needs `--force`; or null. */
  dataLoss: string | null;
  /** The nodes whose data is not part of this plan. */
  notExamined: Omit<UnexaminedNode, 'url'>[];
  /** The comparison of all these logs. */
  differences: DiffSummary;
  /** What to do, in order. */
  steps: Step[];
}

interface Survivor {
  name: string;
  directory: string;
  clusterId: string;
  lastIndex: string;
  lastTerm: string;
  committedThrough: string;
  /** Why the log cannot be used as it is; null if it is intact. */
  damage: string | null;
}

interface Doubtable {
  /** Set if the result relies on files that may be damaged or out of date. Standard error has the reason. */
  unconfirmed?: true;
}

/** The statistics of a log. Every uint64 is a decimal string. Byte counts include each entry's header. */
interface StatsReport extends LogStats, Doubtable {
  /** What takes up space in an etcd or Vault database. Null if there is none, or if you filter the log. */
  space: DiskUsageReport | null;
}

/** The statistics of a database without its log, or of an etcd backup. */
interface DatabaseStats extends Doubtable {
  space: DiskUsageReport;
}

/** The rows of a Consul, Nomad or Vault backup, grouped by type or key prefix. */
interface BackupStats {
  backup: { file: string; index: string; term?: string; groups: GroupStats[] };
}

/** The last line of `raft log diff`. Every uint64 is a decimal string. */
interface DiffReport extends Omit<DiffSummary, 'logs'> {
  logs: ComparedLog[];
  /** The log to recover from. Null if the logs do not show which one is safe, and with `--server`. */
  continueWith: RecoverySource | null;
  /** The damaged logs with newer entries, which may have been acknowledged. */
  newerButDamaged: string[];
  /** The named nodes that have no log. */
  withoutLog: string[];
  /** With `--server`, the members that were not compared. */
  unknownLogs?: UnknownLog[];
}

interface ComparedLog extends DiffLogSummary {
  /** The ID of the node; null if unknown. */
  id: string | null;
  clusterId: string | null;
}

interface DeletionTime {
  /** The time in UTC; null if unknown. */
  time: string | null;
  /** Whether `time` is `exact`, an estimate (`about`) or a lower bound (`after`). */
  timeIs: 'exact' | 'about' | 'after' | null;
}

/** A delete request whose keys may be incomplete. */
interface DeleteRequest extends DeletionTime {
  key: string;
  /** As in etcd's API. */
  rangeEnd: string;
  isConditional: boolean;
}

interface SelectionNotes extends Doubtable {
  /** The delete requests whose keys may be incomplete. */
  ranges?: DeleteRequest[];
  /**
   * For each remark, the keys that were left out or changed for that reason. The text output explains it, but above 20
   * keys names only those that are lost or doubtful.
   */
  remarks?: { [Code in Remark]?: string[] };
  /** For a remark, the `raft` command that acts on it. */
  alternatives?: Record<string, string>;
}

/** A deleted key. The first line, even if it is an error, has `ranges`, `remarks` and `alternatives` if they apply. */
interface Deletion extends DeletionTime, SelectionNotes {
  type: 'deletion';
  key: string;
  /** Null unless the key is a Kubernetes object. */
  resource: string | null;
  namespace: string | null;
  name: string | null;
  /** The key of the namespace or CRD with which the object was deleted. */
  deletedWith: string | null;
  isTerminating: boolean;
  existsAgain: boolean;
  isValueKnown: boolean;
  isPossiblyOutdated: boolean;
  /**
   * For a namespace or CRD: how many objects were deleted with it, selected or not. Unlisted objects that controllers
   * recreate do not count.
   */
  objectCount?: number;
  /** Set if the value comes from a free page of the database: which version of it that is. */
  freePage?: 'last' | 'older' | 'unconfirmed';
  /** Set if no put of the key is known to have succeeded. */
  mayNeverHaveExisted?: true;
}

/** What `raft log undelete --output` has written. */
interface UndeleteResult extends SelectionNotes {
  type: 'undelete';
  format: 'kubectl' | 'etcdctl';
  /** The paths of the written files. */
  files: string[];
  /** The commands to run next, in order. They never delete anything. */
  commands: string[];
  /** The commands that delete live claims. */
  claimReplacements: string[];
  /** The keys in the files. */
  written: string[];
  /** Their number for each kind. */
  writtenByKind: Record<string, number>;
  /** The keys whose values are unknown. */
  lost: string[];
  /** The keys whose values are unknown, and that may never have existed. */
  possiblyLost: string[];
  /** The other keys that are not written, except those that controllers recreate. */
  leftOut: string[];
}

interface BenchReport extends BenchmarkResult {
  /** The name of the leader at the start. */
  leader: string;
  url: string;
  connections: number;
  durationMs: number;
  valueBytes: number;
  keys: number;
  /** The share of reads, from 0 to 1. */
  readShare: number;
  /** Set with `--rate`. */
  ratePerSecond?: number;
  /** Null if it was not measured. */
  optimum: SingleConnectionLimit | null;
}

/** The last line of `raft chaos`. */
interface ChaosResult extends Omit<ChaosReport, 'violation'> {
  violation: ChaosViolation | null;
}

interface ChaosViolation extends Omit<NonNullable<ChaosReport['violation']>, 'operations'> {
  /** The history of the key that is not linearizable. Empty for other violations. */
  operations: ClientOperation[];
}

/** One client request. Requests that failed without any effect, and unanswered reads, are not recorded. */
interface ClientOperation extends Omit<Operation, 'answeredAt'> {
  /** The logical time of the response; null if there was none. */
  answeredAt: number | null;
}

interface ChaosFault {
  /** The milliseconds since the run started. */
  atMs: number;
  fault: string;
}
