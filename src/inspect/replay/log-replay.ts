/**
 * The interface between the logs of all systems and the tools that need their key-value state: state, blame, bisect and the
 * inspector's key history. To give those tools another origin of entries or another state machine, implement `ReplaySource`.
 */
import type { Position } from '../../logfmt/frame.ts';
import type { SecretMasker } from '../entry/secrets.ts';
import type { SegmentItem } from '../source/log-file.ts';
import type { LogProgress } from '../source/progress.ts';
import type { ReadOptions } from '../source/read-log.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';
import type { ForeignChange, TimeHint } from '../systems/foreign-replay.ts';
import type { ChangeWindow } from './change-window.ts';
import type { KeyStateItem } from './key-state.ts';
import type { LockChange } from './lock-changes.ts';

export interface ReplaySource {
  /**
   * Loads the state that a replay starts from. Errors: `unsupported` if that state is needed and unknown; `usage` if a time
   * does not identify one entry.
   */
  replay(request: ReplayRequest): Promise<LogReplay>;
}

export type ReplayRequest = StateRequest | ChangesRequest;

export interface ReplayReadOptions extends ReadOptions {
  readonly progress?: LogProgress | undefined;
}

/** Asks for the exact state after one entry. The replay may skip to a saved state, and it fails at missing entries. */
export interface StateRequest extends ReplayReadOptions {
  readonly goal: 'state';
  /** The index of the last entry to apply, or a time. Default: the end of the log. */
  readonly at?: bigint | Date | undefined;
  /** Whether the value of a key is needed. All keys are listed regardless. */
  readonly isWanted: (key: string) => boolean;
}

/** Asks for as many changes as the log shows. The replay either continues after missing entries and lists `gaps`, or fails. */
export interface ChangesRequest extends ReplayReadOptions {
  readonly goal: 'changes';
  /** The only key or lock whose changes are needed, which takes less memory. Default: all. */
  readonly key?: string | undefined;
  /** Whether to fill in `ReplayedEntry.restored`. */
  readonly needsRestored?: boolean;
  /** The replay fails with `too-large` instead of loading a larger database or snapshot of another system. */
  readonly stateBytesMax?: number | undefined;
  /** Stops a long read between two batches, with an error. */
  readonly signal?: AbortSignal | undefined;
}

/** One pass over a log. */
export interface LogReplay<Effect extends EntryEffect = EntryEffect> {
  /** The entry after which the replay starts; index 0 if it starts with no state. The term is 0 if it is unknown. */
  readonly start: Position;
  /** The values at `start`, for the goal `changes`. Copy them before reading the first batch. */
  readonly startValues?: ReadonlyMap<string, string>;
  /** A caveat about the time that was requested, as a sentence. */
  readonly note?: string | undefined;
  /** The gaps that have been found so far. */
  readonly gaps: ReplayGaps;
  /**
   * The applied entries, in batches because awaiting an entry takes longer than applying it. A batch can be empty. Errors:
   * `damaged`, `unsupported`.
   */
  readonly batches: AsyncIterable<readonly ReplayedEntry<Effect>[]>;
  /** Lists the state after the last batch, sorted by key. It is empty if the replay tolerates gaps. */
  listItems(): Iterable<KeyStateItem>;
  /** Lists the lock holders after the last batch. Absent if the state machine has no locks. */
  listHeldLocks?(): readonly LockChange[];
  createRecorder(options: RecorderOptions): ChangeRecorder<unknown, Effect>;
}

/** The parts of the history that a log does not contain. */
export interface ReplayGaps {
  /** The entries up to this index are gone; 0n if none are. */
  readonly startIndex: bigint;
  /** Whether there was a state before the first entry that is unknown. */
  readonly isStartUnknown: boolean;
  /** The indexes after the start before which entries are missing, in order. */
  readonly resumptions: readonly bigint[];
}

/** An entry and what it did. */
export interface ReplayedEntry<Effect extends EntryEffect = EntryEffect> {
  readonly found: SegmentItem;
  readonly frame: LogEntry;
  readonly effect: Effect;
  /** The keys before this entry, if a saved state supplies what earlier entries did not show. See `needsRestored`. */
  readonly restored?: readonly KeyStateItem[] | undefined;
}

/** The part of an entry's effect that all systems report. */
export interface EntryEffect {
  /** The changes of keys, in order. */
  readonly changes: readonly EntryChange[];
}

/** What an entry did to one key. See `ForeignChange` for the optional fields. */
export interface EntryChange
  extends Partial<Pick<ForeignChange, 'isSecret' | 'isUnsure' | 'assumes' | 'describe'>> {
  readonly key: string;
  /** The former value; null if the key did not exist, or if the entry that wrote it is gone. */
  readonly before: Uint8Array | string | null;
  readonly after: Uint8Array | string | null;
}

export interface RecorderOptions {
  /** Record the full history of this one name: also the holders of its lock, and the range deletes that cover it. */
  readonly key?: string | undefined;
  /** Whether secrets are masked. By default, values are shown as they are in the log. */
  readonly secrets?: SecretMasker | undefined;
  /** Whether to decode binary values, such as Kubernetes objects, so that people can compare them. */
  readonly decodesValues?: boolean;
}

/** Turns replayed entries into the `KeyChange` rows of one system. An `Item` is a recorded change that is not yet serialized. */
export interface ChangeRecorder<Item = unknown, Effect extends EntryEffect = EntryEffect> {
  /** Whether later entries can alter the row of an earlier change: its time, its revision, or whether it is masked. */
  readonly revisesRows: boolean;
  /** Adds the changes of an entry to `sink`. Call it for every entry, in order. */
  record(entry: ReplayedEntry<Effect>, sink: ChangeSink<Item>): void;
  toKeyChange(item: Item, key: string): KeyChange;
}

export type ChangeSink<Item> = Pick<ChangeWindow<Item>, 'add' | 'lastOf'>;

/** A line of `raft log blame`. Every uint64 is a decimal string. */
export interface KeyChange {
  readonly index: string;
  readonly term: string;
  /** In UTC; null if the entry has no time. */
  readonly time: string | null;
  /** How `time` relates to the entry; null without a time. Absent if the system's times are always exact. */
  readonly timeIs?: TimeHint['is'] | null;
  readonly op: string;
  /** The client that sent the command; null if its certificate or token did not name it. */
  readonly caller: string | null;
  /** Null if the key did not exist. */
  readonly before: string | null;
  readonly after: string | null;
  /** The change as the operators of another system would describe it. */
  readonly change?: string;
  /** Why the entry did not change the key although it says so. Null or absent if it did. */
  readonly refusal?: string | null;
  /** Only for a lock of this name. `before` and `after` are then its holders, and `token` is that of the new one. */
  readonly lock?: { readonly slot: number; readonly token: number | null };
}
