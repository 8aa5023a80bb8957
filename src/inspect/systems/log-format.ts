import type { Problem } from '../../logfmt/damage.ts';
import type { Position } from '../../logfmt/frame.ts';
import type { Reading } from '../../logfmt/window.ts';
import type { WritesOf } from './entry-writes.ts';
import type { EntryContent, ForeignMember, LogEntry } from './foreign-entry.ts';
import type { ForeignClock, ForeignReplay, ReplayStart, SavedKeys, SavedReplay } from './foreign-replay.ts';

export interface ForeignVisitor {
  /** Called for each valid entry, in the order of the file. */
  readonly entry: (frame: LogEntry) => void;
  readonly problem: (problem: Problem) => void;
}

export interface ForeignFile {
  readonly name: string;
  readonly fileBytes: number;
  /** The log ends in this file. */
  readonly isLast: boolean;
}

/** Facts about a log that are not in its entries. */
export interface ForeignFact {
  readonly name: string;
  readonly value: string;
}

export function factIn(facts: readonly ForeignFact[], name: string): string | undefined {
  return facts.find((fact) => fact.name === name)?.value;
}

/**
 * Reads the files of one log in order, and remembers what later ones must continue. If it reads the last file again, it
 * continues after the last valid record, so that a log can be followed.
 */
export interface ForeignReader {
  read(file: ForeignFile): Reading<void>;
  /** A file beside those of the log that says which of them count. It is read before each of them, if it is there. */
  readonly catalog?: { readonly name: string; readonly read: () => Reading<void> };
  /** The index up to which entries are known to be committed; 0 if the log does not say. */
  readonly committedThrough: bigint;
  readonly facts: readonly ForeignFact[];
  /** Whether there was a state before the first entry, as far as the log says. */
  readonly hasEarlierState?: boolean;
  /** Whether the entries that were read are enough to tell that. */
  readonly isStartKnown?: boolean;
}

/** The files of a log that has several. */
export interface FileNames {
  /** The index of the first entry that a file was created for, by its name; undefined if it is not one of the log. */
  firstIndex(name: string): bigint | undefined;
  /** Where the snapshots are, from the directory of the log. */
  readonly snapshots: string;
  /** The index of the last entry in a snapshot, by its name; undefined for other files. */
  snapshotIndex(name: string): bigint | undefined;
  /** The members that a snapshot names. */
  membersIn(snapshot: Uint8Array): readonly ForeignMember[];
  /** Whether the server accepts a snapshot. Undefined if that is a directory. */
  isSnapshot?(bytes: Uint8Array): boolean;
}

/** The files around a log. Paths are relative to its directory. */
export interface ServerFiles {
  /** As the user named it. */
  readonly directory: string;
  readonly absoluteDirectory: string;
  /** The names in a directory; none if there is no such directory. */
  list(path: string): Promise<readonly string[]>;
  /** Runs a computation over a file. Undefined if there is no such file. */
  read<T>(path: string, reading: (fileBytes: number) => Reading<T>): Promise<T | undefined>;
}

/** What is known about a log after all of it was read. */
export interface CheckedLog {
  /** The log has no damage on which its server would fail. */
  readonly ok: boolean;
  /** All files of the log were read, and not only one of several. */
  readonly isWhole: boolean;
  readonly facts: readonly ForeignFact[];
  readonly committedThrough: bigint;
  readonly first: Position | undefined;
  readonly last: Position | undefined;
  /** By their ids, as the log and its newest snapshot describe them. Reads both again. */
  members(): Promise<ReadonlyMap<string, ForeignMember>>;
}

/** A database beside a log, or a backup of one. */
export interface StateReport {
  /** Nothing that can be checked is wrong. */
  readonly ok: boolean;
  /** What it says about itself, such as its revision and the number of keys. */
  readonly facts: readonly ForeignFact[];
  /** Each a sentence without its full stop. */
  readonly problems: readonly string[];
}

/** A whole state beside a log. A new cluster can begin with it, whatever is wrong with the log. */
export interface RestorableState {
  /** The last entry whose changes it has. */
  readonly through: bigint;
  /** Commands and comments, line by line. */
  readonly commands: readonly string[];
}

/** Whether a server would start on its files, and what its operator does if not. */
export interface Conclusion {
  /** The databases beside the log that were checked, by their paths. */
  readonly states: ReadonlyMap<string, StateReport>;
  /** Why the server would not start or would lose data, as a sentence; undefined if nothing shows that. */
  readonly failure?: string | undefined;
  /** Lines: commands of that system, and what to do by hand. */
  readonly advice: readonly string[];
  /** Only of a server that is not whole. */
  readonly restorable?: RestorableState | undefined;
}

/** What takes the space in a database. */
export interface StateSpace {
  /** False if its program was writing to it: the bytes are then about right. */
  readonly isExact: boolean;
  /** Together, they are the whole file. */
  readonly parts: readonly SpacePart[];
}

export interface SpacePart {
  readonly name: string;
  readonly bytes: number;
  /** The command that frees it. */
  readonly freedBy?: string;
}

/** A database that a system keeps beside its log, or a backup of it: a bbolt file. */
export interface StateFormat {
  readonly system: string;
  /** Whether a file with these buckets is one. */
  isState(buckets: readonly string[]): boolean;
  /** Checks all of a file that no program writes. */
  check(fileBytes: number): Reading<StateReport>;
  /** Undefined if the file is damaged. */
  space(fileBytes: number): Reading<StateSpace | undefined>;
  /** The state in it, from which the log continues. Undefined if it is damaged, or if its program does not stop writing. */
  readKeys?(isWanted: (key: string) => boolean): Reading<SavedReplay | undefined>;
  /** What to do with a damaged file, line by line. `path` is quoted for a shell. `filesThere` are the names in its directory. */
  advice(path: string, filesThere: readonly string[]): readonly string[];
  /** How to use a whole file, if that needs to be said. */
  usage?(path: string, report: StateReport): readonly string[];
  readonly withoutLog: WithoutLog;
}

/** A server whose log is gone. */
export interface WithoutLog {
  /** A file in its data directory that shows what it is. */
  readonly file: string;
  /** The server starts all the same, and nothing is lost if others run. */
  readonly isHarmless?: true;
  /** `files` are those around that file. */
  advice(files: ServerFiles): readonly string[] | Promise<readonly string[]>;
  restorable?(files: ServerFiles): Promise<RestorableState | undefined>;
}

/** How to go on with the data of one server if most of the others are lost. */
export interface Continuation {
  /** Entries are discarded unless this server knows them to be committed. Otherwise all of them count as committed. */
  readonly discardsUncommitted: boolean;
  /** The command of that system. `file` is the first one of the log. */
  command(file: string): string;
}

/** The log of another system. Each format is a folder with an implementation of this. */
export interface ForeignFormat {
  readonly system: 'etcd' | 'raft-boltdb' | 'raft-wal';
  readonly library: 'etcd' | 'hashicorp/raft';
  /** Several programs use this library. The entries show which one has written them. */
  readonly hasPrograms: boolean;
  /** Where the log is, from the data directory or one inside it. */
  readonly places: readonly string[];
  /** Whether a file of the log can begin with these bytes. */
  isStart(bytes: Uint8Array): boolean;
  /** The name that a log in a single file has in a data directory. There, it is a log even if it cannot be recognized. */
  readonly file?: string;
  /** Undefined if the log is a single file. */
  readonly names?: FileNames;
  /** Its files only grow: entries that later ones replace stay in them. */
  readonly isAppendOnly: boolean;
  /** Undefined if its entries have times of their own. */
  clock?(): ForeignClock;
  /** The log names its cluster and what is committed. Its last file has both. */
  readonly namesCluster: boolean;
  /** Each server writes entry 1, the first configuration, itself. So it differs in healthy logs. */
  readonly hasOwnFirstConfiguration: boolean;
  reader(visitor: ForeignVisitor): ForeignReader;
  /** The length of the record at the start of some bytes, as far as they show. */
  recordBytes(bytes: Uint8Array): number;
  /**
   * The entry whose record is at the start of some bytes; undefined if there is none, or not all of it. `earlier` has the
   * records of the earlier parts, if it is the last one of a command.
   */
  entryAt(bytes: Uint8Array, offset: number, earlier?: readonly Uint8Array[]): LogEntry | undefined;
  /** The entry with its secrets masked, so that people may see it; the entry itself if it has none. */
  withoutSecrets<Entry extends EntryContent>(entry: Entry): Entry;
  /** What the entries write, and for whom. `members` are those that the newest snapshot names. */
  writes(members: readonly ForeignMember[]): WritesOf;
  replay(start: ReplayStart): ForeignReplay;
  /** The state that lies beside the log: the path from the directory of the log. */
  readonly state?: { readonly path: string; readonly format: StateFormat };
  /** The states beside the log whose keys can be read, the newest first. */
  savedKeys?(files: ServerFiles): readonly SavedKeys[] | Promise<readonly SavedKeys[]>;
  /** A value line by line as its operators would read it; undefined if it is a text or means nothing. */
  readonly valueText?: (value: Uint8Array) => string | undefined;
  readonly continuation: Continuation;
  /** Compares the log with what lies beside it. */
  conclude(log: CheckedLog, files: ServerFiles): Promise<Conclusion>;
}
