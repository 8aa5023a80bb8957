import type { Indexer, IndexOptions } from '../browse/log-indexer.ts';
import type { ReplaySource } from '../replay/log-replay.ts';
import type { WritesOf } from '../systems/entry-writes.ts';
import type { RestorableState, StateReport, StateSpace } from '../systems/log-format.ts';
import type { LogTimes } from './foreign/log-times.ts';
import type { SegmentItem } from './log-file.ts';
import type { Follower } from './own-follower.ts';
import type { LogProgress, OnProgress } from './progress.ts';
import type { ReadOptions } from './read-log.ts';
import type { SnapshotReport } from './snapshot-file.ts';
import type { VerifyOptions, VerifyReport } from './verify.ts';

/** What a check of a log found out. */
export interface Verdict {
  /** A server would start on the log. */
  readonly ok: boolean;
  /** What the log of another system says about itself. */
  readonly summary?: LogSummary;
  /** The databases beside the log that were checked, as `raft log verify --json` prints them. */
  readonly states?: readonly StateFileReport[];
  /** Why a server would not start although the log itself is whole, as a sentence. */
  readonly failure?: string | undefined;
  /** What to do next, line by line. */
  readonly advice: readonly string[];
  readonly restorable?: RestorableState | undefined;
}

export interface StateFileReport extends StateReport {
  readonly file: string;
}

/** A file that is no log: a database of another system, or a backup. */
export interface CheckedState {
  readonly report: StateFileReport;
  readonly system: string;
  readonly advice: readonly string[];
}

export interface LogSummary {
  readonly system: string;
  readonly facts: readonly { readonly name: string; readonly value: string }[];
}

/** What takes the space in a database, and in the log beside it. */
export interface SpaceReport extends StateSpace {
  /** The database. */
  readonly file: string;
}

/** Who writes logs of this kind. */
export interface LogWriter {
  readonly library: 'raft' | 'etcd' | 'hashicorp/raft';
  /** Consul, Nomad or Vault, if the entries show it. */
  readonly program?: string | undefined;
}

/** A log, whatever system has written it. All methods can fail with `no-such-file`, `not-permitted` and `disk-failed`. */
export interface LogSource extends ReplaySource {
  /** `raft` for the logs of this program. Only they can be repaired. */
  readonly system: string;
  writer(): Promise<LogWriter>;
  /** The entries and the damage, in order and in bounded memory. */
  read(options?: ReadOptions): AsyncGenerator<SegmentItem, void>;
  /** What the entries write, and for whom. */
  writes(): Promise<WritesOf>;
  /** Undefined if the log lies alone. */
  space(onProgress?: OnProgress): Promise<SpaceReport | undefined>;
  /** Yields a report for each file. */
  verify(options?: VerifyOptions): AsyncGenerator<VerifyReport | SnapshotReport, Verdict>;
  indexer(options?: IndexOptions): Indexer;
  follower(): Follower;
  /** When the entries were written, from what some of them say. Undefined if they have times of their own. */
  times(progress?: LogProgress): Promise<LogTimes | undefined>;
  /** The index up to which entries are known to be committed; 0 if nothing says so. */
  committedThrough(): Promise<bigint>;
  /** Undefined if nothing says so. */
  clusterId(): Promise<string | undefined>;
}
