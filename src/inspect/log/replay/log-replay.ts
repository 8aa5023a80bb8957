// The interfaces for replaying a log. A foreign log is one of etcd, Consul, Nomad or Vault.

import { RaftError } from '../../../lib/errors.ts';
import type { Position } from '../../../logfmt/frame.ts';
import type { LogEntry } from '../../model/foreign-entry.ts';
import type { Decrypt, ForeignChange, TimeHint } from '../../model/foreign-replay.ts';
import type { KeyState, KeyStateItem, StateObject } from '../../model/key-state.ts';
import type { SecretMasker } from '../entry/secrets.ts';
import type { SegmentItem } from '../log-file.ts';
import type { LogProgress } from '../progress.ts';
import type { ReadOptions } from '../read-log.ts';
import type { ChangeWindow } from './change-window.ts';
import type { LockChange } from './lock-changes.ts';

/** A replayable log. `raft log state`, `blame`, `bisect` and the inspector's key history need only this interface. */
export interface ReplaySource {
  /**
   * Loads the initial state and returns a replay that starts from it. Errors: `unsupported` if that state is needed
   * but unknown; `usage` if a time does not identify exactly one entry.
   */
  replay(request: ReplayRequest): Promise<LogReplay>;
}

export type ReplayRequest = StateRequest | ChangeHistoryRequest;

export interface ReplayReadOptions extends ReadOptions {
  readonly progress?: LogProgress | undefined;
  /** Called if a replay passes over a suspect tail or, for a foreign state, any damage or unreadable saved state. */
  readonly onDamage?: (() => void) | undefined;
  /** Called if a foreign replay passes over damage that may hide entries that it needs. A native one throws. */
  readonly onLoss?: ((afterIndex: bigint) => void) | undefined;
}

/** Requests the exact state after one entry. The replay may start at a snapshot, and fails if entries are missing. */
export interface StateRequest extends ReplayReadOptions {
  readonly goal: 'state';
  /** The index of the last entry to apply, or a time. Default: the end of the log. */
  readonly at?: bigint | Date | undefined;
  /** Whether the value of a key is needed. All keys are listed regardless. */
  readonly needsValue: (key: string) => boolean;
}

/** Requests every change in the log. If entries are missing, the replay either lists them in `gaps` or fails. */
export interface ChangeHistoryRequest extends ReplayReadOptions {
  readonly goal: 'changes';
  /** Restricts the replay to one key or lock, to save memory. Default: all. */
  readonly key?: string | undefined;
  /** For a native log: restricts the replay to the keys and locks with this prefix, and to `key`. */
  readonly prefix?: string | undefined;
  /** Without `key`: selects the keys whose changes and full values are needed. Default: all. */
  readonly needsValue?: (key: string) => boolean;
  /**
   * Whether to include the revisions of etcd that only its database or a backup has. Their entries have index 0,
   * unless there is no log at all: the index is then the revision.
   */
  readonly includesSavedRevisions?: boolean;
  /** For etcd: whether to list the changes of the other keys too. Their values may be fingerprints. */
  readonly includesAllKeys?: boolean;
  /** Whether to fill in `ReplayedEntry.restored`, the keys loaded from a snapshot or database. */
  readonly needsRestoredItems?: boolean;
  /** A foreign database or snapshot that is larger than this makes the replay fail with `too-large`. */
  readonly stateBytesMax?: number | undefined;
  /** Asks for `LogReplay.readAppended`, which only native logs have. */
  readonly isFollowing?: boolean;
  /** Aborts a long read between two batches; the replay then throws. */
  readonly signal?: AbortSignal | undefined;
}

/** One pass over a log. */
export interface LogReplay<Effect extends EntryEffect = EntryEffect> {
  /** The entry after which the replay starts; index 0 if it starts with no state. The term is 0 if it is unknown. */
  readonly startPosition: Position;
  /** The values at `startPosition`, for the goal `changes`. Copy them before reading the first batch. */
  readonly startValues?: ReadonlyMap<string, string>;
  /** A sentence for the user, with a caveat about the time in `StateRequest.at`. */
  readonly note?: string | undefined;
  /** The gaps that have been found so far. */
  readonly gaps: ReplayGaps;
  /**
   * The applied entries. They come in batches because awaiting an entry takes longer than applying it. A batch can be
   * empty. Errors: `damaged`, `unsupported`.
   */
  readonly batches: AsyncIterable<readonly ReplayedEntry<Effect>[]>;
  /** After the last batch, applies the entries that were appended since. Can also throw `LogTruncatedError`. */
  readonly readAppended?: (() => LogReplay<Effect>['batches']) | undefined;
  /** Lists the state after the last batch, sorted by key. Empty if the replay continues across missing entries. */
  listItems(): Iterable<KeyStateItem>;
  listObjects?(): readonly StateObject[];
  /** Lists the lock holders after the last batch. Absent if the state machine has no locks. */
  listHeldLocks?(): readonly LockChange[];
  createRecorder(options: RecorderOptions): ChangeRecorder<unknown, Effect>;
}

/** A new leader has replaced entries that a replay has applied, so only a new replay can go on. */
export class LogTruncatedError extends RaftError {
  constructor() {
    super('change-in-progress', 'The log was truncated during its replay.');
  }
}

/** The parts of the history that a log does not contain. */
export interface ReplayGaps {
  /** The last index that has been compacted away; 0n if the log is complete. */
  readonly startIndex: bigint;
  /** Whether the state before the log's first entry is unknown. */
  readonly isInitialStateUnknown: boolean;
  /** Set if older changes come from etcd's database or a backup: a sentence on how complete they are. */
  readonly note?: string;
  /** The first index after each gap in the middle of the log, in order. */
  readonly indexesAfterGaps: readonly bigint[];
}

export interface ReplayedEntry<Effect extends EntryEffect = EntryEffect> {
  /** The entry as it was read, with its segment file. */
  readonly segmentItem: SegmentItem;
  readonly frame: LogEntry;
  readonly effect: Effect;
  /** With `needsRestoredItems`: all keys before this entry, if they were just loaded from a snapshot or database. */
  readonly restored?: readonly KeyStateItem[] | undefined;
  /** Set if unknown changes may lie between the previous entry and this one. */
  readonly followsGap?: boolean;
}

/** The part of an entry's effect that all systems report. */
export interface EntryEffect {
  readonly changes: readonly EntryChange[];
  /** See `ReplayedEffect`. */
  readonly touched?: readonly KeyStateItem[] | undefined;
  /** See `ForeignEffect`. */
  readonly revision?: number | undefined;
}

/** An entry's change to one key. See `ForeignChange` for the optional fields. */
export interface EntryChange
  extends Partial<
    Pick<
      ForeignChange,
      | 'namespace'
      | 'isSecret'
      | 'maskParts'
      | 'isOutcomeUnknown'
      | 'assumption'
      | 'describe'
      | 'isInDeletedRange'
      | 'revisionBefore'
    >
  > {
  readonly key: string;
  /** The previous value; null if the key did not exist, or if the log no longer has the entry that wrote it. */
  readonly before: Uint8Array | string | null;
  readonly after: Uint8Array | string | null;
}

export interface RecorderOptions {
  /** The key whose full history is recorded, including a lock of that name and range deletes that cover it. */
  readonly key?: string | undefined;
  /** Set if the replay is restricted to a prefix, whose locks are then recorded too. */
  readonly prefix?: string | undefined;
  /** The policy for masking secrets. By default, values are shown unmasked. */
  readonly secrets?: SecretMasker | undefined;
  readonly decrypt?: Decrypt | undefined;
  /** Formats the values that it recognizes, such as Kubernetes objects, so that people can compare them. */
  readonly formatValue?: ((value: Uint8Array) => string | undefined) | undefined;
}

/** Builds the history of keys: `record` stores each change as an opaque `Item`, and `toKeyChange` formats an item. */
export interface ChangeRecorder<Item = unknown, Effect extends EntryEffect = EntryEffect> {
  /** Whether later entries can alter an earlier change: its time, its revision, or whether it is masked. */
  readonly mayReviseEarlierChanges: boolean;
  /** Adds the changes of an entry to `sink`. Call it for every entry, in order. */
  record(entry: ReplayedEntry<Effect>, sink: ChangeSink<Item>): void;
  toKeyChange(item: Item, key: string): KeyChange;
  /** Estimates when a recorded entry of a foreign log was written. */
  estimateTime?(index: bigint): TimeHint | undefined;
}

export type ChangeSink<Item> = Pick<ChangeWindow<Item>, 'add' | 'findLatest'>;

/** A line of `raft log blame`. Every uint64 is a decimal string. */
export interface KeyChange {
  /** The key or lock. Only with `--prefix`. A range of deleted keys is shown as its start and `…`. */
  readonly key?: string;
  readonly index: string;
  readonly term: string;
  /** The time of the entry in UTC; null if it has none. */
  readonly time: string | null;
  /** `exact`, `about`, or `after` (a lower bound); null without a time. Absent if times are always exact. */
  readonly timeIs?: TimeHint['precision'] | null;
  readonly op: string;
  /** The client that sent the command; null if its certificate or token has no name. */
  readonly caller: string | null;
  /** The previous value; null if the key did not exist. */
  readonly before: string | null;
  readonly after: string | null;
  /** The program that made the change, if a foreign log shows it. */
  readonly program?: string | null;
  /** A description of the change in the foreign system's own terms. */
  readonly change?: string;
  /** The reason why the state machine rejected the write. Null or absent if the write took effect. */
  readonly refusal?: string | null;
  /** Set for a change of a lock: `before` and `after` are then holders, and `token` is the new fencing token. */
  readonly lock?: { readonly slot: number; readonly token: number | null };
}

/** Replays a log and returns the keys after an entry or at a time. Errors: `usage`, `unsupported`, `damaged`. */
export async function readKeyState(source: ReplaySource, options: Omit<StateRequest, 'goal'>): Promise<KeyState> {
  const replay = await source.replay({ ...options, goal: 'state' });
  let lastApplied = replay.startPosition;
  for await (const batch of replay.batches) lastApplied = batch.at(-1)?.frame ?? lastApplied;
  const { index, term } = lastApplied;
  return { index, term, items: replay.listItems(), objects: replay.listObjects?.(), note: replay.note };
}
