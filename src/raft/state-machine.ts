import type { LogIndex } from './model/brands.ts';

/**
 * A deterministic program whose commands are replicated (§2). Calls never overlap.
 */
export interface StateMachine {
  /** Recent changes, for watches. Without it, watches fail with `unsupported`. */
  readonly changes?: ChangeHistory;
  /**
   * Applies one committed command and returns its response. Report an invalid command in the response: an exception
   * stops the node, and stops it again after each restart, because the command is committed.
   */
  apply(index: LogIndex, command: Uint8Array): Uint8Array;
  /** Answers a query without changing state. Throws a `RaftError` (`machine-error`) if the query is invalid. */
  query(query: Uint8Array): Uint8Array;
  /**
   * An estimate of the memory for the state, in bytes. With it, the leader refuses commands for a state that is too
   * large, if they can make it larger.
   */
  readonly stateBytes?: number;
  /** Whether a command can make the state larger. A cluster that is short of memory or disk accepts only others. */
  canGrow?(command: Uint8Array): boolean;
  /**
   * Serializes the whole state, as a whole or in chunks of any size. Commands that are applied after this returns do
   * not change the chunks. A machine without `snapshot` and `restore` applies its whole log at each start.
   */
  snapshot?(): Uint8Array | Iterable<Uint8Array>;
  /** Replaces the state with one from `snapshot`, which was taken after the entry at `index`. */
  restore?(snapshot: Uint8Array, index: LogIndex): void;
  /**
   * A hash of the whole state, below 2^32. The nodes compare theirs after every 1,024 entries, and report a difference.
   * Default: a hash of the snapshot, if that is smaller than 1 MiB.
   */
  hash?(): number;
}

/** A change that one command made to a key. */
export type Change =
  | { readonly index: LogIndex; readonly type: 'put'; readonly key: string; readonly value: string }
  | { readonly index: LogIndex; readonly type: 'delete'; readonly key: string; readonly value: null };

/** Selects the changes of one key, or of all keys with a prefix. */
export type ChangeSelector =
  | { readonly type: 'key'; readonly key: string }
  | { readonly type: 'prefix'; readonly prefix: string };

export interface ChangePage {
  /** In log order. The changes of one command have the same index, and are on the same page. */
  readonly changes: readonly Change[];
  /** Where to continue reading; undefined if this is the last page. */
  readonly next: LogIndex | undefined;
}

/**
 * Recent changes of a machine, for watches. The history is not part of the replicated state: it is not in snapshots, no
 * response depends on it, and each node may keep a different amount.
 */
export interface ChangeHistory {
  /** The history is complete from this index on. */
  readonly oldestIndex: LogIndex;
  /** Reads a page of matching changes, starting at index `from`. */
  read(from: LogIndex, selector: ChangeSelector): ChangePage;
}
