import type { LogIndex } from './model/brands.ts';

/** A deterministic program whose commands are replicated (§2). Calls never overlap. */
export interface StateMachine {
  /** The history of recent changes, for watches. Without it, watches fail with `unsupported`. */
  readonly changes?: ChangeHistory;
  /**
   * Applies one committed command and returns its response. Report an invalid command in the response: an exception
   * stops the node, and stops it again after each restart, because the command is committed. `command` is a copy, which
   * the machine may keep and change.
   */
  apply(index: LogIndex, command: Uint8Array): Uint8Array;
  /** Runs a query without changing the state. Throws a `RaftError` (`machine-error`) if the query is invalid. */
  query(query: Uint8Array): Uint8Array;
  /** The estimated memory usage of the state. Above the node's limit, the leader rejects commands that can grow it. */
  readonly stateBytes?: number;
  /** Whether a command can grow the state. A cluster that is low on memory or disk space rejects such commands. */
  canGrow?(command: Uint8Array): boolean;
  /**
   * Serializes the entire state synchronously, as one buffer or in chunks. Without `hash`, equal states must give equal
   * bytes. The node copies the result. For an iterator, or above a quarter of the free memory, it pauses applying until
   * it has read it instead. A state machine without `snapshot` and `restore` replays its entire log at each start.
   */
  snapshot?(): Uint8Array | Iterable<Uint8Array>;
  /** Declares that no later command or `restore` changes what `snapshot` has returned, so it needs no copy or pause. */
  readonly hasImmutableSnapshots?: boolean;
  /**
   * Replaces the state with one from `snapshot`, which was taken after the entry at `index`. It may be `async`: the
   * node awaits it, so it must not wait for the node. It must set the state, not return it. A failure stops the node.
   */
  restore?(snapshot: Uint8Array, index: LogIndex): void;
  /**
   * Returns a 32-bit unsigned hash of the entire state. Nodes compare their hashes after every 1,024 entries, and
   * report a difference. Default: a hash of the snapshot, unless that exceeds 1 MiB.
   */
  hash?(): number;
}

/** A change that one command made to a key. */
export type Change =
  | { readonly index: LogIndex; readonly type: 'put'; readonly key: string; readonly value: string }
  | { readonly index: LogIndex; readonly type: 'delete'; readonly key: string; readonly value: null };

/** Selects the changes of one key, or of all keys with a prefix. */
export type ChangeSelector =
  { readonly type: 'key'; readonly key: string } | { readonly type: 'prefix'; readonly prefix: string };

export interface ChangePage {
  /** In log order. The changes of one command have the same index, and are on the same page. */
  readonly changes: readonly Change[];
  /** The index at which to continue reading; undefined if this is the last page. */
  readonly next: LogIndex | undefined;
}

/**
 * The recent changes of a state machine, for watches. The history is not part of the replicated state: it is not in
 * snapshots, no response depends on it, and each node may retain a different amount.
 */
export interface ChangeHistory {
  /** The history is complete from this index on. */
  readonly oldestIndex: LogIndex;
  /** Reads a page of matching changes, starting at index `from`. */
  read(from: LogIndex, selector: ChangeSelector): ChangePage;
  /** Reports each matching entry and each restore as it happens, until cancelled. Without it, writes wake all watches. */
  listenForChanges?(selector: ChangeSelector, listener: (index: LogIndex) => void): () => void;
  /** Whether `read` certainly misses no matching change, although `from` is before `oldestIndex`. */
  isCompleteFor?(from: LogIndex, selector: ChangeSelector): boolean;
}
