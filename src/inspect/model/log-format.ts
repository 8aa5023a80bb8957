// The interfaces through which the inspector reads and diagnoses foreign logs, which are the Raft logs of etcd,
// Consul, Nomad and Vault. A "state" is a database or backup that holds the result of applying a log.

import type { RaftError } from '../../lib/errors.ts';
import type { SuggestedArgs } from '../../lib/text/suggestion.ts';
import type { Problem } from '../../logfmt/damage.ts';
import type { Position } from '../../logfmt/frame.ts';
import type { ReadSteps } from '../../logfmt/window.ts';
import type { EntryContent, ForeignMember, ForeignPayload, LogEntry, WritesExtractor } from './foreign-entry.ts';
import type {
  ForeignClock,
  ForeignReplay,
  ForeignReplayOptions,
  RereadValue,
  SavedReplay,
  SavedStateSource,
  TimeHint,
} from './foreign-replay.ts';
import type { History } from './history.ts';
import type { KeyUsage } from './key-usage.ts';
import type { LogMetadata, StateMetadata } from './metadata.ts';
import type { PlanRecovery, RecoveryDiagnosis, Survivor } from './recovery.ts';
import type { PrefixOptions } from './tally.ts';

export interface SegmentFile {
  readonly path: string;
  readonly name: string;
  /** The first index according to the file name; undefined if the name is not a segment name. */
  readonly firstIndex: bigint | undefined;
  /** The name to show in reports instead of `path`, if the path would mean nothing to the user. */
  readonly shownAs?: string;
  /** Set for the empty segment that a node will create when it finishes installing a snapshot. */
  readonly isPlaceholder?: true;
  /** The file format of a foreign log (etcd, Consul, Nomad, Vault); undefined for this project's own logs. */
  readonly format?: ForeignFormat;
}

/** A single log file, or the segments of a data directory in order. */
export interface LogLocation {
  readonly kind: 'file' | 'directory';
  /** The path that the user gave. */
  readonly path: string;
  readonly segments: readonly [SegmentFile, ...SegmentFile[]];
  /** `last` if `segments` ends with the log's final segment, whose tail may be torn; otherwise `earlier`. */
  readonly end: 'last' | 'earlier';
  /** The index of the newest snapshot in the data directory. Entries up to this index may have been compacted away. */
  readonly snapshotIndex?: bigint;
  /** Set if `segments` omits the first segments of the log, because the user's filter selects nothing in them. */
  readonly omitsEarlierSegments?: true;
  /**
   * Set for a temporary copy of a backup or of a remote log. Its `path` is only a name, and it may begin at any index
   * without a snapshot.
   */
  readonly isStaged?: true;
  /** Set if a staged log begins in the middle of one of the node's files: that file, and the offset in it. */
  readonly origin?: { readonly name: string; readonly offset: number } | undefined;
  /** Set if a staged log has only some of the node's files. */
  readonly segmentCount?: number | undefined;
  /** Finds the current files of a foreign log in a directory, where a running server adds and deletes some. */
  readonly relocate?: () => Promise<LogLocation>;
  /** Set if the log is on another disk, as with etcd's --wal-dir: where it would be in the data directory. */
  readonly defaultDirectory?: string;
  /** Backups of the same etcd, which know parts of its past that the log and the database have lost. */
  readonly backups?: readonly { readonly path: string; readonly name: string }[];
}

/** An entry or a damaged region of a log file. */
export type LogItem =
  /** The entry's command stays valid: it is a view of a buffer that is never reused. */
  | {
      readonly type: 'entry';
      readonly frame: LogEntry;
      /** Set if a later entry with the same index has replaced this one. Only in logs of other systems, such as etcd. */
      readonly isOverwritten?: true;
      /** The estimated time of the entry. Set only if the log has no timestamps and the user filters by time. */
      readonly time?: TimeHint | undefined;
    }
  | { readonly type: 'problem'; readonly problem: Problem };

export interface SegmentItem {
  readonly segment: SegmentFile;
  readonly item: LogItem;
}

export interface ForeignLogVisitor {
  /** Called for each valid entry, in file order. */
  readonly onEntry: (entry: LogEntry) => void;
  readonly onProblem: (problem: Problem) => void;
}

export interface ForeignFile {
  readonly name: string;
  readonly fileBytes: number;
  readonly isLast: boolean;
}

/**
 * Reads the files of one log in order, carrying state from each file to the next. Reading the last file again resumes
 * after its last valid record, so that a growing log can be followed.
 */
export interface ForeignReader {
  read(file: ForeignFile): ReadSteps<void>;
  /** A metadata file that lists which files belong to the log. If it exists, it is read before each log file. */
  readonly catalog?: { readonly name: string; readonly read: () => ReadSteps<void> };
  /** The index up to which entries are known to be committed; 0 if the log does not record it. */
  readonly committedThrough: bigint;
  readonly metadata: LogMetadata;
  /** Whether the log shows that the server had data before the first entry, as after a restore from a backup. */
  readonly startsFromNonEmptyState?: boolean;
  /** Whether enough entries have been read to determine `startsFromNonEmptyState`. */
  readonly isInitialStateKnown?: boolean;
}

/** How a log that consists of several files names them and stores its snapshots. */
export interface LogFileLayout {
  /** Returns the index at which a log file starts according to its name, or undefined if `name` is not a log file. */
  parseFirstIndex(name: string): bigint | undefined;
  /** The snapshot directory, relative to the log directory. */
  readonly snapshotDirectory: string;
  /** Returns the index of the last entry in a snapshot, or undefined if `name` is not a snapshot's name. */
  parseSnapshotIndex(name: string): bigint | undefined;
  decodeMembers(snapshot: Uint8Array): readonly ForeignMember[];
  /** Whether the server would accept this snapshot file. Not defined for formats whose snapshots are directories. */
  isValidSnapshot?(bytes: Uint8Array): boolean;
}

/** Read access to a server's files. Paths are relative to the log directory. */
export interface ServerFiles {
  /** The log directory as the user typed it. */
  readonly directory: string;
  readonly absoluteDirectory: string;
  /** Set if the log is on another disk. `directory` is then where it would be in the data directory. */
  readonly walDirectory?: string;
  /** Lists the names in a directory. Returns an empty list if it does not exist. */
  list(path: string): Promise<readonly string[]>;
  /** Runs a parser (a generator that requests byte ranges) over a file. Returns undefined if the file is missing. */
  read<T>(path: string, createSteps: (fileBytes: number, reread: RereadValue) => ReadSteps<T>): Promise<T | undefined>;
}

/** The result of reading a log to its end. */
export interface CheckedLog {
  readonly location: LogLocation;
  /** Whether the log is free of damage that would make its server fail. */
  readonly ok: boolean;
  /** Whether all files of the log were read, and not just one of several. */
  readonly hasAllFiles: boolean;
  readonly metadata: LogMetadata;
  /** The index up to which entries are known to be committed; 0 if the log does not record it. */
  readonly committedThrough: bigint;
  /** The position of the first entry; undefined if there are no entries. */
  readonly first: Position | undefined;
  readonly last: Position | undefined;
  /** Reads the log and its newest snapshot again, and returns the members that they describe, by ID. */
  readMembers(): Promise<ReadonlyMap<string, ForeignMember>>;
  /** Reads the log again, and passes each valid entry to `onEntry`. */
  readEntries(onEntry: ForeignLogVisitor['onEntry']): Promise<void>;
}

/** The result of checking a server's database or a backup of it. */
export interface StateReport {
  readonly ok: boolean;
  readonly metadata: StateMetadata;
  /** The problems found, each a sentence without the final period. */
  readonly problems: readonly string[];
}

/** Whether a server would start on its files, and what its operator should do if not. */
export interface StartupDiagnosis extends RecoveryDiagnosis {
  /** The reports of the databases and snapshots that were checked, by path. */
  readonly stateReports: ReadonlyMap<string, StateReport>;
  /** Metadata that the log lacks and the other files have, such as the servers in a snapshot. */
  readonly metadata?: LogMetadata;
  /** Why the server would not start or would lose data, as a sentence; undefined if no reason was found. */
  readonly failure?: string | undefined;
  /** Whether a cluster can still recover from this data, because the failure lies elsewhere, as in `node-id`. */
  readonly isDataUsable?: boolean;
  /** If nothing is wrong: a sentence that says so, such as `Nomad would start.` */
  readonly verdict?: string | undefined;
  /** What could still keep the server from working, because the files do not show it. Set with `verdict`. */
  readonly notChecked?: readonly string[] | undefined;
  /** Lines of advice: the system's own commands, and manual steps. */
  readonly advice: readonly string[];
}

export interface DatabaseDiskUsage {
  /** False if the server was writing to the database, in which case the sizes are approximate. */
  readonly isExact: boolean;
  /** Set if the file is damaged: the warnings for the user. */
  readonly doubts?: readonly string[];
  /** The parts, which add up to the size of the file. */
  readonly parts: readonly DiskUsagePart[];
  /** What the keys of etcd and their old revisions belong to. */
  readonly contents?: KeyUsage;
}

export interface DiskUsagePart {
  readonly name: string;
  readonly bytes: number;
  /** The command that frees this space. */
  readonly freedBy?: string;
}

export interface StateFileRequest {
  readonly fileBytes: number;
  /** What messages call the file. */
  readonly name: string;
  /** If set, the other keys may be left out. */
  readonly onlyKey?: string | undefined;
}

/** The format of a system's bbolt database and of its backups. */
export interface StateFormat {
  readonly system: string;
  /** Whether a bbolt file with these buckets has this format. */
  matchesBuckets(buckets: readonly string[]): boolean;
  /** Checks an entire file that no process is writing. */
  check(fileBytes: number): ReadSteps<StateReport>;
  /** Breaks down the space used by a file. Returns undefined if the file is damaged. */
  readDiskUsage(
    fileBytes: number,
    clientFlags?: string,
    options?: PrefixOptions,
  ): ReadSteps<DatabaseDiskUsage | undefined>;
  /** Returns the flags that the system's client needs on this host. Paths are relative to the database's directory. */
  findClientFlags?(files: ServerFiles): Promise<string>;
  /** Loads the keys to start a replay. Returns undefined if the file is damaged or the server keeps writing to it. */
  readKeys(
    needsValue: (key: string) => boolean,
    reread: RereadValue,
    request: StateFileRequest,
  ): ReadSteps<SavedReplay | undefined>;
  /** Defined if the file holds past revisions. Returns the location at which they are read as a log. */
  locateRevisions?(path: string, name: string): LogLocation;
  /** Returns advice for a damaged file. `quotedPath` is shell-quoted; `siblingNames` are the names in its directory. */
  suggestRepair(quotedPath: string, siblingNames: readonly string[], report: StateReport): readonly string[];
  /** Returns instructions for using an intact file, if it needs any. */
  suggestUsage?(quotedPath: string, report: StateReport): readonly string[];
  readonly missingLogCase: MissingLogCase;
}

/** How to recognize and recover a server whose log is missing. */
export interface MissingLogCase {
  /** The path of a file in the data directory that identifies the system. */
  readonly file: string;
  /** Set if the server starts anyway and loses nothing as long as the other servers are running. */
  readonly isSafeToStart?: true;
  /** Returns lines of advice. Paths in `files` are relative to the directory of `file`. */
  suggestRecovery(files: ServerFiles): readonly string[] | Promise<readonly string[]>;
  /** Set if a cluster can be recovered from `file` alone. */
  readonly planRecovery?: PlanRecovery;
}

/** Returns the entries with the names of their senders. Pass it all entries of a reader, in order. */
export type CallerNamer = (entries: readonly LogEntry[]) => Promise<readonly LogEntry[]>;

export interface ServerNameSearch extends Pick<CheckedLog, 'readEntries'> {
  readonly files: ServerFiles;
  /** Receives the names, by ID. */
  readonly names: Map<string, string>;
  /** Receives the servers from before each configuration entry, by the entry's index and description. */
  readonly previousServers: Map<string, NonNullable<ForeignPayload['servers']>>;
  readonly signal: AbortSignal | undefined;
}

/** What the viewer shows of the keys of one log, beyond their text. */
export interface KeyView {
  /** Returns undefined if the value has no better form than its text. */
  readonly formatValue: (value: Uint8Array, key?: string) => string | undefined;
  /** Whether an entry only keeps a lease alive. */
  readonly isLeaseTraffic: (entry: EntryContent) => boolean;
  /** Learns from a listed write. Returns true if it shows that the values of this log name their writers. */
  observe(key: string, value: Uint8Array): boolean;
  /** Returns the command that restores a deleted key, if there is one. */
  suggestUndelete(deletion: KeyDeletion, logArguments: SuggestedArgs): string | undefined;
}

export interface KeyDeletion {
  readonly key: string;
  readonly change: { readonly time: string | null } | undefined;
  /** The key's next change, if it has one. */
  readonly next: object | undefined;
}

/** A foreign log format: that of etcd, raft-boltdb or raft-wal. */
export interface ForeignFormat {
  readonly system: 'etcd' | 'raft-boltdb' | 'raft-wal';
  readonly library: 'etcd' | 'hashicorp/raft';
  /** Whether several programs write this format. The entries then show which program wrote them. */
  readonly isUsedBySeveralPrograms: boolean;
  /** Where to look for the log, relative to the path that the user gave. For a single-file log, these name files. */
  readonly logPaths: readonly string[];
  /** Whether a log file of this format can start with these bytes. */
  matchesFileHeader(bytes: Uint8Array): boolean;
  /** The name of a single-file log. In a data directory, such a file counts as a log whatever its content. */
  readonly fileName?: string;
  /** The layout of a log with several files; undefined if the log is a single file. */
  readonly layout?: LogFileLayout;
  /** Set if the entries are the revisions in a database or backup of etcd. */
  readonly isNumberedByRevision?: true;
  /** Whether the files only grow, so that overwritten entries remain in them. */
  readonly canIndexesRepeat: boolean;
  /** Creates a clock that estimates the times of entries. Not defined if entries have their own timestamps. */
  createClock?(): ForeignClock;
  /** Whether the log records its cluster ID and its commit index. If so, its last file contains both. */
  readonly recordsClusterId: boolean;
  /** Whether each server writes its own entry 1 (the initial configuration), so healthy logs may differ there. */
  readonly hasPerServerFirstEntry: boolean;
  createReader(visitor: ForeignLogVisitor): ForeignReader;
  /** Returns the byte length of the record at the start of `bytes`. If it is truncated, the result may be too low. */
  measureRecord(bytes: Uint8Array): number;
  /**
   * Decodes the entry at the start of `bytes`, if its record is complete. For the last chunk of a command that
   * is split across entries, `earlierChunks` holds the records of the other chunks.
   */
  decodeEntry(bytes: Uint8Array, offset: number, earlierChunks?: readonly Uint8Array[]): LogEntry | undefined;
  /** Returns the entry with its secrets masked for display, or the entry itself if it has none. */
  maskSecrets<Entry extends EntryContent>(entry: Entry): Entry;
  /** Creates a function that finds what each entry writes and who sent it. `members` is from the newest snapshot. */
  createWritesExtractor(members: readonly ForeignMember[]): WritesExtractor;
  /** Defined if entries identify their senders only by tokens. */
  createCallerNamer?(reader: ForeignReader, files: ServerFiles): CallerNamer;
  /** Defined if the names of servers take another pass over the log. A failed read only costs names. */
  loadServerNames?(search: ServerNameSearch): Promise<void>;
  /** Explains how to find a key, if the program's keys are not what its users type. */
  suggestKeyLookup?(program: string | undefined, log: string): readonly string[];
  /** Returns a better error than `unchanged` for a key that no entry has changed, or else `unchanged` itself. */
  explainUnchangedKey?(
    unchanged: RaftError,
    key: string,
    location: LogLocation,
    log: SuggestedArgs,
  ): Promise<RaftError>;
  /** It is a promise, so that only the viewer loads this code. */
  openKeyView?(): Promise<KeyView>;
  createReplay(options: ForeignReplayOptions): ForeignReplay;
  /** The database that accompanies the log. `path` is relative to the log directory. */
  readonly database: { readonly path: string; readonly format: StateFormat };
  /** Lists the saved states from which a replay can start, newest first. */
  listSavedStates?(files: ServerFiles): readonly SavedStateSource[] | Promise<readonly SavedStateSource[]>;
  /** Replaces `listSavedStates` if the database and backups hold past revisions, and not just one state. */
  openHistory?(location: LogLocation): History<SegmentItem>;
  readonly planRecovery: PlanRecovery;
  /** Defined if a saved state beside the log can replace it, and so counts in a comparison of servers. */
  readonly survivor?: {
    /** The directory of `files`, relative to the log directory. */
    readonly directory: string;
    read(files: ServerFiles, log?: LogMetadata): Promise<Survivor>;
  };
  /** Checks the log against the server's other files, and predicts whether the server would start. */
  diagnoseStartup(log: CheckedLog, files: ServerFiles): Promise<StartupDiagnosis>;
}

/** Returns a command that fails if `quotedPath` exists, which the commands after it create. */
export function formatRefuseRepeat(quotedPath: string): string {
  return `{ test ! -e ${quotedPath} || ! echo 'These commands have already run. For new advice, run raft again.'; }`;
}

/** Returns the first of `name`, `name2`, `name3` … that is not in `takenNames`. */
export function findUnusedName(name: string, takenNames: readonly string[]): string {
  let candidate = name;
  for (let suffix = 2; takenNames.includes(candidate); suffix++) candidate = `${name}${suffix}`;
  return candidate;
}
