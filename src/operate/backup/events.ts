/** What `raft backup` reports. With `--json`, each is a line. */
export type BackupEvent =
  /** `following` and `stopped`: it has everything up to this index. */
  | { readonly type: 'snapshot' | 'following' | 'stopped'; readonly index: number }
  /** The states after these indexes cannot be restored. */
  | { readonly type: 'gap'; readonly from: number; readonly to: number }
  | { readonly type: 'waiting' | 'snapshot-failed' | 'damaged'; readonly reason: string }
  | { readonly type: 'keeping'; readonly keepMs: number }
  /** The backup now begins with the state after this index, which is of this time. */
  | {
      readonly type: 'deleted';
      readonly index: number;
      readonly timeMs: number;
      readonly files: number;
      readonly bytes: number;
    }
  /** The history before this index is not deleted, because only one of two clocks calls it old. */
  | {
      readonly type: 'kept';
      readonly index: number;
      readonly fileAgeMs: number;
      readonly entryAgeMs: number;
    };

export type Report = (event: BackupEvent) => void;
