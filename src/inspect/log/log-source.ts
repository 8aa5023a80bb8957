// The interface to any log: a native one (this project's) or a foreign one (etcd, Consul, Nomad, Vault).

import type { WritesExtractor } from '../model/foreign-entry.ts';
import type { DatabaseDiskUsage, StartupDiagnosis, StateReport } from '../model/log-format.ts';
import type { LogMetadata } from '../model/metadata.ts';
import type { PlanRecovery, Survivor } from '../model/recovery.ts';
import type { PrefixOptions } from '../model/tally.ts';
import type { LogTimes } from './foreign/log-times.ts';
import type { Indexer, IndexerOptions } from './index/log-indexer.ts';
import type { SegmentItem } from './log-file.ts';
import type { LogTailer } from './native-tailer.ts';
import type { LogProgress, OnProgress } from './progress.ts';
import type { ReadOptions } from './read-log.ts';
import type { ReplaySource } from './replay/log-replay.ts';
import type { SnapshotReport } from './snapshot-file.ts';
import type { VerifyOptions, VerifyReport } from './verify.ts';

export interface VerifyOutcome extends Omit<StartupDiagnosis, 'stateReports' | 'metadata'> {
  /** Whether a node would start with this log. */
  readonly ok: boolean;
  /** The system that wrote a foreign log, and the metadata that the log contains, such as its cluster id. */
  readonly summary?: ForeignLogMetadata;
  /** The reports for the databases next to the log, as `raft log verify --json` prints them. */
  readonly states?: readonly StateFileReport[];
}

/** What a recovery needs to know about a server, apart from its entries. */
export interface ServerExamination {
  /** The result of `raft log verify`, if the plan depends on it. */
  readonly outcome?: VerifyOutcome;
  readonly survivor?: Survivor | undefined;
  /** Undefined if no cluster can be recovered from these files. */
  readonly planRecovery?: PlanRecovery;
}

/** The result of checking one database, snapshot or backup file. */
export interface StateFileReport extends StateReport {
  readonly file: string;
}

/** The result of checking a file that is not a log: a foreign database or a backup. */
export interface StateFileCheck {
  readonly report: StateFileReport;
  readonly system: string;
  readonly advice: readonly string[];
}

export interface ForeignLogMetadata {
  readonly system: string;
  readonly metadata: LogMetadata;
}

/** The disk usage of a database and of the log next to it. */
export interface DiskUsageReport extends DatabaseDiskUsage {
  /** The path of the database. */
  readonly file: string;
}

/** The Raft library and program that wrote a log. */
export interface LogOrigin {
  readonly library: 'raft' | 'etcd' | 'hashicorp/raft';
  /** Consul, Nomad or Vault, if the entries identify the program. */
  readonly program?: string | undefined;
}

/** Every method can fail with `no-such-file`, `not-permitted` or `disk-failed`. */
export interface LogSource extends ReplaySource {
  /** The system that wrote the log; `raft` for native logs, the only ones that can be repaired. */
  readonly system: string;
  identifyOrigin(): Promise<LogOrigin>;
  /** Yields the entries and the damage in log order, in bounded memory. */
  read(options?: ReadOptions): AsyncGenerator<SegmentItem, void>;
  /** Returns a function that lists the keys that an entry writes and the client that sent it. */
  createWritesExtractor(): Promise<WritesExtractor>;
  /** Measures the disk usage of the database and the log. Returns undefined if there is no database next to the log. */
  measureDiskUsage(onProgress?: OnProgress, options?: PrefixOptions): Promise<DiskUsageReport | undefined>;
  /** Yields a report for each file, then returns the overall result. */
  verify(options?: VerifyOptions): AsyncGenerator<VerifyReport | SnapshotReport, VerifyOutcome>;
  examineServer(options?: VerifyOptions): Promise<ServerExamination>;
  createIndexer(options?: IndexerOptions): Indexer;
  createTailer(options?: ReadOptions): LogTailer;
  /** Estimates when entries were written. Returns undefined if the log format records times itself. */
  estimateTimes(progress?: LogProgress): Promise<LogTimes | undefined>;
  /** Returns the highest index that is known to be committed; 0 if unknown. */
  readCommitIndex(): Promise<bigint>;
  /** Returns the cluster ID; undefined if it is not recorded. */
  readClusterId(): Promise<string | undefined>;
}
