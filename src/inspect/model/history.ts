// What a system tells the replay and the tools if its database and backups hold history too, as etcd's do.
// `Item` is an entry as it was read, with its file.

import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { LogEntry } from './foreign-entry.ts';
import type { ForeignEffect, SavedStateSource } from './foreign-replay.ts';
import type { KeyState, KeyStateItem } from './key-state.ts';

export interface History<Item> {
  /** Plans a replay up to `index`, by default to the last entry. */
  planState(index: bigint | undefined): Promise<StatePlan>;
  planChanges(request: ChangePlanRequest): Promise<ChangePlan<Item>>;
  /** Errors: `UnknownStateError`, `usage`, `damaged`. */
  readRevision(revision: number, request: KeysRequest<Item>): Promise<KeyState>;
  /** For an unknown state. Returns null if the key did not exist, and undefined if the files prove nothing. */
  findKey(key: string, moment: HistoryMoment): Promise<KeyStateItem | null | undefined>;
  /** Returns undefined without a database. Errors: `damaged`. */
  openStoredRevisions(): Promise<StoredRevisions | undefined>;
  /** The last entry that the database beside the log has applied, or 0. A running server writes the log first. */
  readAppliedIndex(): Promise<bigint>;
  /** Returns why a result is unconfirmed, as sentences. Call it after the work, which has then made most checks. */
  listDoubts(basis: DoubtBasis): Promise<readonly string[]>;
  /** Whether the database shows a sign of damage to itself or to the log, even if no result depends on it. */
  isSuspect(): Promise<boolean>;
}

/**
 * What a result rests on: a `replay` avoids a damaged database if it can, and `database` uses it in any case.
 * `headers` asks only for what a few pages show.
 */
export type DoubtBasis = 'replay' | 'database' | 'headers';

export interface HistoryMoment {
  readonly at?: bigint | Date | undefined;
  readonly revision?: number | undefined;
}

export interface KeysRequest<Item> {
  readonly needsValue: (key: string) => boolean;
  readonly progress?: ((item: Item) => void) | undefined;
}

export interface StatePlan {
  /** Newest first. */
  readonly starts: readonly SavedStateSource[];
  /** An index that the log must reach, unless it has lost its end. */
  readonly appliedIndex?: bigint | undefined;
  /** Explains why no start leads to `moment`, a phrase such as `after index 7`. */
  createUnknownStateError?(moment: string): Promise<RaftError>;
  /** Returns commands that show states beyond a gap in the log. */
  suggestAlternatives?(): Promise<readonly string[]>;
}

/** See `ChangeHistoryRequest`. */
export interface ChangePlanRequest {
  readonly needsValue: (key: string) => boolean;
  readonly includesSavedRevisions?: boolean;
  readonly includesAllKeys?: boolean;
  readonly needsRestoredItems?: boolean;
  readonly stateBytesMax?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface ChangePlan<Item> {
  readonly starts: readonly SavedStateSource[];
  /** A sentence on how complete the changes are. */
  readonly note?: string | undefined;
  /** Adds the changes that only the database or a backup has to those of the log. */
  addSavedChanges?(log: AppliedBatches<Item>): AppliedBatches<Item>;
}

export type AppliedBatches<Item> = AsyncIterable<readonly AppliedEntry<Item>[]>;

/** A `ReplayedEntry` of a foreign log. */
export interface AppliedEntry<Item> {
  readonly segmentItem: Item;
  readonly frame: LogEntry;
  readonly effect: ForeignEffect;
  readonly restored?: readonly KeyStateItem[] | undefined;
  readonly followsGap?: boolean;
  /** Whether the replay knows every key at this entry. */
  readonly isExact: boolean;
}

/** The revisions that a database or backup of etcd has. */
export interface StoredRevisions {
  readonly index: bigint;
  readonly firstRevision: number;
  readonly revision: number;
  createSource(revision: number): KeySource;
}

/** One side of a comparison. A key has one character for each of its bytes. */
export interface KeySource {
  /** The last entry in the state, or else etcd's revision. It is known after `hashKeys`. */
  position: { readonly index?: bigint; readonly revision?: number | undefined };
  /** Visits each key with a hash of all that is compared. A later visit replaces an earlier one; 0 means deleted. */
  hashKeys(visit: (key: string, hash: number) => void): Promise<void>;
  /** Returns a function for each wanted key that loads it, because all values together may not fit in memory. */
  findKeys(isWanted: (key: string) => boolean): Promise<ReadonlyMap<string, () => Promise<KeyStateItem>>>;
}

export const ASK_FOR_ONE_KEY = `The value of a single key may still be known: ${suggest('log state', ['…', { value: 'KEY' }])}`;

/** The files do not show the whole state at some moment. A single key may still be known. */
export class UnknownStateError extends RaftError {}
