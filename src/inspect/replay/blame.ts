import type { SecretMasker } from '../entry/secrets.ts';
import type { NotedChange } from './change-window.ts';
import type { KeyStateItem } from './key-state.ts';
import type { LockChange } from './lock-changes.ts';
import type { ChangeSink, KeyChange, ReplayReadOptions, ReplaySource } from './log-replay.ts';

/** The changes of a key, the oldest first. */
export interface KeyHistory {
  /** Changes by entries up to this index are gone. 0n if none are. */
  readonly startIndex: bigint;
  /** Entries are missing before this one, behind the start. What they changed is not known. */
  readonly resumedAt: bigint | undefined;
  readonly changes: AsyncIterable<KeyChange>;
  /** The key after the last change, also if it changed before the log begins. Undefined if it does not exist or is not known. */
  current(): KeyStateItem | undefined;
  /** Lists the holders of the lock of this name after the last change. */
  heldLocks(): readonly LockChange[];
}

export interface HistoryOptions extends ReplayReadOptions {
  /** By default, values are as they are in the log. */
  readonly secrets?: SecretMasker | undefined;
}

/**
 * Returns the changes of a key or a lock. They are streamed while the log is read, unless later entries can revise them:
 * in that case all of the log is read first.
 */
export async function readKeyHistory(
  source: ReplaySource,
  key: string,
  { secrets, ...options }: HistoryOptions = {},
): Promise<KeyHistory> {
  const replay = await source.replay({ ...options, goal: 'changes', key });
  const recorder = replay.createRecorder({ key, secrets });
  const pending: NotedChange<unknown>[] = [];
  const sink: ChangeSink<unknown> = {
    add: (change) => pending.push(change),
    lastOf: () => pending.findLast(({ isRefused }) => isRefused !== true)?.item,
  };
  const takeRows = () => pending.splice(0).map(({ item }) => recorder.toKeyChange(item, key));
  if (recorder.revisesRows)
    for await (const batch of replay.batches) for (const entry of batch) recorder.record(entry, sink);
  async function* streamRows(): AsyncGenerator<KeyChange, void> {
    if (recorder.revisesRows) return yield* takeRows();
    for await (const batch of replay.batches) {
      for (const entry of batch) recorder.record(entry, sink);
      yield* takeRows();
    }
  }
  return {
    startIndex: replay.gaps.startIndex,
    resumedAt: replay.gaps.resumptions.at(-1),
    changes: streamRows(),
    current: () => [...replay.listItems()].find((item) => item.key === key),
    heldLocks: () => replay.listHeldLocks?.() ?? [],
  };
}
