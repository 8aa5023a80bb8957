import type { SecretMasker } from '../../log/entry/secrets.ts';
import type { RecordedChange } from '../../log/replay/change-window.ts';
import type { LockChange } from '../../log/replay/lock-changes.ts';
import type { ChangeSink, KeyChange, ReplayReadOptions, ReplaySource } from '../../log/replay/log-replay.ts';
import type { Decrypt } from '../../model/foreign-replay.ts';
import type { KeyStateItem } from '../../model/key-state.ts';

/** The changes of one key, oldest first. */
export interface KeyHistory {
  /** The last index that was compacted away, or 0n. The history covers only later entries. */
  readonly startIndex: bigint;
  /** See `ReplayGaps.note`. */
  readonly note: string | undefined;
  /** The first index after the last range of missing entries; undefined if no entry is missing. */
  readonly indexAfterLastGap: bigint | undefined;
  readonly changes: AsyncIterable<KeyChange>;
  /** Call this after reading `changes`. Returns the last known state, even if it predates the log. */
  getFinalState(): KeyStateItem | undefined;
  /** If a lock has the same name as the key, lists its holders at the end of the log. */
  listHeldLocks(): readonly LockChange[];
}

export interface KeyHistoryOptions extends ReplayReadOptions {
  /** Controls the masking of secrets. Default: no masking. */
  readonly secrets?: SecretMasker | undefined;
  readonly decrypt?: Decrypt | undefined;
}

/**
 * Streams the changes of a key or lock. A foreign log is read to its end first, because a later entry can alter the
 * time, revision or masking of an earlier change.
 */
export async function readKeyHistory(
  source: ReplaySource,
  key: string,
  { secrets, decrypt, ...options }: KeyHistoryOptions = {},
): Promise<KeyHistory> {
  const replay = await source.replay({ ...options, goal: 'changes', key, includesSavedRevisions: true });
  const recorder = replay.createRecorder({ key, secrets, decrypt });
  const pendingChanges: RecordedChange<unknown>[] = [];
  const sink: ChangeSink<unknown> = {
    add: (change) => pendingChanges.push(change),
    findLatest: () => pendingChanges.findLast(({ isRefused }) => isRefused !== true)?.item,
  };
  const takePendingChanges = () =>
    pendingChanges.splice(0).map((change) => recorder.toKeyChange(change.item, change.key));
  if (recorder.mayReviseEarlierChanges)
    for await (const batch of replay.batches) for (const entry of batch) recorder.record(entry, sink);
  async function* streamChanges(): AsyncGenerator<KeyChange, void> {
    if (recorder.mayReviseEarlierChanges) return yield* takePendingChanges();
    for await (const batch of replay.batches) {
      for (const entry of batch) recorder.record(entry, sink);
      yield* takePendingChanges();
    }
  }
  return {
    startIndex: replay.gaps.startIndex,
    note: replay.gaps.note,
    indexAfterLastGap: replay.gaps.indexesAfterGaps.at(-1),
    changes: streamChanges(),
    getFinalState: () => [...replay.listItems()].find((item) => item.key === key),
    listHeldLocks: () => replay.listHeldLocks?.() ?? [],
  };
}
