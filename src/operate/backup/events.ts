/** An event that `raft backup` reports. With `--json`, each event is one line. */
export type BackupEvent =
  /** At `index`, the backup saved a `snapshot`, caught up with the cluster (`following`), or `stopped`. */
  | { readonly type: 'snapshot' | 'following' | 'stopped'; readonly index: number }
  /** Entries were missed, so the state cannot be restored at any index in the range `from` to `to`. */
  | { readonly type: 'gap'; readonly from: number; readonly to: number }
  /** Entries were saved, but cannot be replayed: the state machine's code is missing, or it or raft is too old. */
  | { readonly type: 'not-replayed'; readonly reason: string; readonly isKeepSuspended?: boolean }
  /** The cluster is unavailable, and this run has saved nothing since the time `sinceMs`. Repeated while that lasts. */
  | { readonly type: 'waiting'; readonly reason: string; readonly sinceMs: number }
  // `damaged`: the latest state cannot be restored from the files.
  | { readonly type: 'snapshot-failed' | 'damaged'; readonly reason: string }
  // Announces the retention period when the backup starts.
  | { readonly type: 'keeping'; readonly keepMs: number }
  /** Old files were deleted. The backup now starts with the state at `index` and `timeMs`. */
  | {
      readonly type: 'deleted';
      readonly index: number;
      readonly timeMs: number;
      readonly files: number;
      readonly bytes: number;
    }
  /** Old files before `index` were not deleted: their file times and entry timestamps disagree on their age. */
  | { readonly type: 'kept'; readonly index: number; readonly fileAgeMs: number; readonly entryAgeMs: number };

export type BackupReporter = (event: BackupEvent) => void;
