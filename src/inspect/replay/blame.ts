import type { SecretMasker } from '../entry/secrets.ts';
import type { RecordedChange } from './change-window.ts';
import type { KeyStateItem } from './key-state.ts';
import type { LockChange } from './lock-changes.ts';
import type { ChangeSink, KeyChange, ReplayReadOptions, ReplaySource } from './log-replay.ts';

/** The changes of one key, oldest first. */
export interface KeyHistory {
  /**
   * The history covers only entries after this index, because earlier ones are no longer in the log. 0n if the log
   * starts at index 1.
   */
  readonly startIndex: bigint;
  /**
   * The first index after the last gap in the log; undefined without a gap. The changes made by the missing entries
   * are unknown.
   */
  readonly indexAfterLastGap: bigint | undefined;
  readonly changes: AsyncIterable<KeyChange>;
  /**
   * Returns the key's state after the last change, even if that change predates the log. Undefined if the key does
   * not exist or is unknown. Call it after reading `changes`.
   */
  getFinalState(): KeyStateItem | undefined;
  /** Lists the holders, at the end of the log, of the lock with the same name as the key. */
  listHeldLocks(): readonly LockChange[];
}

export interface KeyHistoryOptions extends ReplayReadOptions {
  /** Controls the masking of secrets. Default: no masking. */
  readonly secrets?: SecretMasker | undefined;
}

/**
 * Returns the changes of a key or a lock. They are streamed while the log is read, unless later entries can revise
 * them; in that case the entire log is read first.
 */
export async function readKeyHistory(
  source: ReplaySource,
  key: string,
  { secrets, ...options }: KeyHistoryOptions = {},
): Promise<KeyHistory> {
  const replay = await source.replay({ ...options, goal: 'changes', key });
  const recorder = replay.createRecorder({ key, secrets });
  const pendingChanges: RecordedChange<unknown>[] = [];
  const sink: ChangeSink<unknown> = {
    add: (change) => pendingChanges.push(change),
    findLatest: () => pendingChanges.findLast(({ isRefused }) => isRefused !== true)?.item,
  };
  const takePendingChanges = () => pendingChanges.splice(0).map(({ item }) => recorder.toKeyChange(item, key));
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
    indexAfterLastGap: replay.gaps.indexesAfterGaps.at(-1),
    changes: streamChanges(),
    getFinalState: () => [...replay.listItems()].find((item) => item.key === key),
    listHeldLocks: () => replay.listHeldLocks?.() ?? [],
  };
}
