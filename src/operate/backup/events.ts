/** An event that `raft backup` reports. With `--json`, each event is one line. */
export type BackupEvent =
  /** For `following` and `stopped`, the backup is complete up to `index`. */
  | { readonly type: 'snapshot' | 'following' | 'stopped'; readonly index: number }
  /** The states after the indexes `from` to `to` cannot be restored. */
  | { readonly type: 'gap'; readonly from: number; readonly to: number }
  | { readonly type: 'waiting' | 'snapshot-failed' | 'damaged'; readonly reason: string }
  | { readonly type: 'keeping'; readonly keepMs: number }
  /** Old files were deleted. The backup now starts with the state at `index` and `timeMs`. */
  | {
      readonly type: 'deleted';
      readonly index: number;
      readonly timeMs: number;
      readonly files: number;
      readonly bytes: number;
    }
  /**
   * The history before `index` was not deleted, because file times and entry timestamps disagree on whether it has
   * expired.
   */
  | {
      readonly type: 'kept';
      readonly index: number;
      readonly fileAgeMs: number;
      readonly entryAgeMs: number;
    };

export type BackupReporter = (event: BackupEvent) => void;
